"""The digests of the time zones in DuckDB 2.0.0 (`zone_rules.py`).

A plan stores only those that differ, so never edit them.
"""

_ZONES_BY_DIGEST = """
e69a0c33 act australia/darwin australia/north
7bd7489a aet australia/act australia/canberra australia/nsw australia/sydney
c99817c9 africa/abidjan africa/accra africa/bamako africa/banjul africa/conakry africa/dakar africa/freetown
c99817c9 africa/lome africa/nouakchott africa/ouagadougou africa/timbuktu atlantic/reykjavik atlantic/st_helena
c99817c9 etc/gmt etc/gmt+0 etc/gmt-0 etc/gmt0 etc/greenwich etc/uct etc/universal etc/utc etc/zulu factory gmt gmt+0
c99817c9 gmt-0 gmt0 greenwich iceland uct universal utc zulu
94f09381 africa/addis_ababa africa/asmara africa/asmera africa/dar_es_salaam africa/djibouti africa/kampala
94f09381 africa/mogadishu africa/nairobi antarctica/syowa asia/aden asia/kuwait asia/riyadh eat etc/gmt-3
94f09381 indian/antananarivo indian/comoro indian/mayotte
4b1cd87b africa/algiers
20daa502 africa/bangui africa/brazzaville africa/douala africa/kinshasa africa/lagos africa/libreville africa/luanda
20daa502 africa/malabo africa/niamey africa/porto-novo etc/gmt-1
6b509ce2 africa/bissau
fb500dde africa/blantyre africa/bujumbura africa/gaborone africa/harare africa/johannesburg africa/kigali
fb500dde africa/lubumbashi africa/lusaka africa/maputo africa/maseru africa/mbabane cat etc/gmt-2
6dbd654a africa/cairo art egypt
a65664ef africa/casablanca
4d823c11 africa/ceuta
fb10036b africa/el_aaiun
925f6ee3 africa/juba
c673acd6 africa/khartoum
b2c2c52b africa/monrovia
df8752e3 africa/ndjamena
1d6e579b africa/sao_tome
55a6931a africa/tripoli libya
bc28fee0 africa/tunis
de2a7d04 africa/windhoek
a9d8a35e agt america/argentina/buenos_aires america/buenos_aires
71e4c628 america/adak america/atka us/aleutian
39f88ef6 america/anchorage ast us/alaska
b8f3da5c america/anguilla america/antigua america/aruba america/blanc-sablon america/curacao america/dominica
b8f3da5c america/grenada america/guadeloupe america/kralendijk america/la_paz america/lower_princes america/marigot
b8f3da5c america/montserrat america/port_of_spain america/puerto_rico america/st_barthelemy america/st_kitts
b8f3da5c america/st_lucia america/st_thomas america/st_vincent america/tortola america/virgin etc/gmt+4 prt
b8f3da5c systemv/ast4
b946fb0f america/araguaina
9b3f8d4e america/argentina/catamarca america/argentina/comodrivadavia america/catamarca
8d384f0a america/argentina/cordoba america/cordoba america/rosario
d943445c america/argentina/jujuy america/jujuy
56bcce5a america/argentina/la_rioja
262b80c8 america/argentina/mendoza america/mendoza
10437322 america/argentina/rio_gallegos
4805ed13 america/argentina/salta
4640904f america/argentina/san_juan
269e463b america/argentina/san_luis
f7b26d0c america/argentina/tucuman
b7d3672f america/argentina/ushuaia
d7010c03 america/asuncion
b785ce29 america/atikokan america/cayman america/coral_harbour america/panama est etc/gmt+5 systemv/est5
3dd2cce6 america/bahia
40ba5716 america/bahia_banderas
6b47edb0 america/barbados
8a3062b3 america/belem
82486f91 america/belize
4a157370 america/boa_vista
910ea64f america/bogota
7456c6b2 america/boise
ab170bfa america/cambridge_bay
504ebf23 america/campo_grande
f277b8bb america/cancun
99e095f2 america/caracas
36af4c43 america/cayenne etc/gmt+3
4b2a2a34 america/chicago cst cst6cdt us/central
5d9637b9 america/chihuahua
cbb32c7b america/ciudad_juarez
d890bd25 america/costa_rica
c7952b38 america/coyhaique
7f8a1a45 america/creston america/phoenix etc/gmt+7 mst pnt systemv/mst7 us/arizona
a5790885 america/cuiaba
5e96920a america/danmarkshavn
177fdd01 america/dawson
4bcc555e america/dawson_creek
b35c45b8 america/denver america/shiprock mst7mdt navajo us/mountain
6bdea07d america/detroit us/michigan
121393dc america/edmonton america/yellowknife canada/mountain
031a9daa america/eirunepe
f9b77f76 america/el_salvador
457a48e2 america/ensenada america/santa_isabel america/tijuana mexico/bajanorte
6081d189 america/fort_nelson
1bc3a025 america/fort_wayne america/indiana/indianapolis america/indianapolis iet us/east-indiana
ff96d9f1 america/fortaleza
0418491b america/glace_bay
ea4ca0f2 america/godthab america/nuuk
9983b93f america/goose_bay
513f09b5 america/grand_turk
e4584b87 america/guatemala
e1e3402d america/guayaquil
24c48123 america/guyana
2e68620f america/halifax canada/atlantic
6f1a087a america/havana cuba
99231319 america/hermosillo
9a573d40 america/indiana/knox america/knox_in us/indiana-starke
caad5ce4 america/indiana/marengo
349ad073 america/indiana/petersburg
334eb21e america/indiana/tell_city
5f82bc38 america/indiana/vevay
43c2afcd america/indiana/vincennes
95cf0596 america/indiana/winamac
e34960c5 america/inuvik
e5f76120 america/iqaluit america/pangnirtung
d5e24da4 america/jamaica jamaica
4daf0958 america/juneau
4202bf27 america/kentucky/louisville america/louisville
87fbbe7f america/kentucky/monticello
0048d8b3 america/lima
2bce7889 america/los_angeles pst pst8pdt us/pacific us/pacific-new
8c9a6164 america/maceio
8cf5bee2 america/managua
4bd13f73 america/manaus brazil/west
5bf1fd1b america/martinique
cfbb411c america/matamoros
211442b7 america/mazatlan mexico/bajasur
12df67a7 america/menominee
1aa9c164 america/merida
8c41edf2 america/metlakatla
fd4aa7db america/mexico_city mexico/general
ce58e224 america/miquelon
6fa2e02e america/moncton
a24bc635 america/monterrey
7d78e201 america/montevideo
e4eb86d4 america/montreal america/nassau america/nipigon america/thunder_bay america/toronto canada/eastern
4b808e4a america/new_york est5edt us/eastern
f8818b25 america/nome
955da31f america/noronha brazil/denoronha
b5dd199b america/north_dakota/beulah
6b87c54a america/north_dakota/center
96a85d2b america/north_dakota/new_salem
d7adf868 america/ojinaga
6f25d0b5 america/paramaribo
4e72ebae america/port-au-prince
3938bb13 america/porto_acre america/rio_branco brazil/acre
8a19a711 america/porto_velho
24ff36d5 america/punta_arenas
e8575681 america/rainy_river america/winnipeg canada/central
ed22e33e america/rankin_inlet
e7f9acd5 america/recife
7488df32 america/regina canada/east-saskatchewan canada/saskatchewan etc/gmt+6 systemv/cst6
d40692fc america/resolute
2ba03f2a america/santarem
9a6cbec4 america/santiago chile/continental
0918a346 america/santo_domingo
bd875006 america/sao_paulo bet brazil/east
8ff1c038 america/scoresbysund
436a4be4 america/sitka
b59bf5d5 america/st_johns canada/newfoundland cnt
b0b762be america/swift_current
09c5caf9 america/tegucigalpa
1cf6c79d america/thule
040c1ef6 america/vancouver canada/pacific
e35f3935 america/whitehorse canada/yukon
95c7c796 america/yakutat
17485e11 antarctica/casey
e1bfa31a antarctica/davis
e9396785 antarctica/dumontdurville etc/gmt-10 pacific/chuuk pacific/port_moresby pacific/truk pacific/yap
e8b3ba72 antarctica/macquarie
295b1b70 antarctica/mawson
b90ef009 antarctica/mcmurdo antarctica/south_pole nst nz pacific/auckland
bcb519cb antarctica/palmer
73f0f001 antarctica/rothera
b7276951 antarctica/troll
8c3ab36b antarctica/vostok
2a3026ae arctic/longyearbyen atlantic/jan_mayen europe/berlin europe/copenhagen europe/oslo europe/stockholm
14e7dac1 asia/almaty
5792af08 asia/amman
25f674af asia/anadyr
a42f3c4f asia/aqtau
99f9c1f2 asia/aqtobe
9860de63 asia/ashgabat asia/ashkhabad
adf0dad3 asia/atyrau
edc00421 asia/baghdad
6a227f1c asia/bahrain asia/qatar
4f077eb5 asia/baku
27392c8e asia/bangkok asia/jakarta asia/phnom_penh asia/vientiane etc/gmt-7 indian/christmas
4c09c563 asia/barnaul
f3730267 asia/beirut
7316f639 asia/bishkek
7a74b976 asia/brunei asia/kuching asia/makassar asia/ujung_pandang etc/gmt-8
f15caea3 asia/calcutta asia/kolkata ist
892fe6df asia/chita
e8381629 asia/choibalsan asia/ulaanbaatar asia/ulan_bator
18f52a95 asia/chongqing asia/chungking asia/harbin asia/shanghai ctt prc
f2911c4f asia/colombo
250a185a asia/dacca asia/dhaka bst
30be4986 asia/damascus
28c29fd7 asia/dili
3f9cf14b asia/dubai asia/muscat etc/gmt-4 indian/mahe indian/reunion
dabbb8cc asia/dushanbe
fda174e0 asia/famagusta
24908aa8 asia/gaza
de0f65a7 asia/hebron
cb7f24a8 asia/ho_chi_minh asia/saigon vst
4e867e5f asia/hong_kong asia/macao asia/macau hongkong
fe4f5d11 asia/hovd
f1e0951a asia/irkutsk
e9c4e72b asia/istanbul europe/istanbul turkey
7264ddc6 asia/jayapura asia/tokyo etc/gmt-9 japan jst pacific/palau
154775f3 asia/jerusalem asia/tel_aviv israel
3a0f5227 asia/kabul
db08c90f asia/kamchatka
68151f65 asia/karachi plt
a692e8b0 asia/kashgar asia/urumqi etc/gmt-6
978ffce7 asia/kathmandu asia/katmandu
653ab66e asia/khandyga
16601444 asia/krasnoyarsk
45dba485 asia/kuala_lumpur asia/singapore singapore
3d76d478 asia/magadan
4ccdbf86 asia/manila
61b2e96b asia/nicosia europe/nicosia
3f9be5d4 asia/novokuznetsk
cc238cf1 asia/novosibirsk
b4b1e172 asia/omsk
8fb5c723 asia/oral
4022b183 asia/pontianak
12536585 asia/pyongyang
03131a98 asia/qostanay
063dc973 asia/qyzylorda
11c619ca asia/rangoon asia/yangon indian/cocos
a3e7c7e3 asia/sakhalin
c587f31d asia/samarkand
9a263597 asia/seoul rok
477a31f5 asia/srednekolymsk
1311550e asia/taipei roc
b9a723d0 asia/tashkent
2fdc77a0 asia/tbilisi
915cf424 asia/tehran iran
10adb597 asia/thimbu asia/thimphu
0c30f690 asia/tomsk
c660fc88 asia/ust-nera
4dbbfe45 asia/vladivostok
e1a35b31 asia/yakutsk
ad3e7a12 asia/yekaterinburg
1cbdec45 asia/yerevan net
1f3781fc atlantic/azores
c16acf9f atlantic/bermuda
2d4c2418 atlantic/canary
72a69943 atlantic/cape_verde
800246c7 atlantic/faeroe atlantic/faroe
b6f71cae atlantic/madeira
95711e20 atlantic/south_georgia etc/gmt+2
c8016d92 atlantic/stanley
b05ee6ad australia/adelaide australia/south
3caaf1f9 australia/brisbane australia/queensland
15fd4577 australia/broken_hill australia/yancowinna
1fc2a368 australia/currie australia/hobart australia/tasmania
122006df australia/eucla
a2acdf6c australia/lhi australia/lord_howe
ac0adda0 australia/lindeman
17f5ccce australia/melbourne australia/victoria
2cc86723 australia/perth australia/west
183dc407 cet europe/amsterdam europe/brussels europe/luxembourg met
13cce1ee chile/easterisland pacific/easter
345ba7f2 ect europe/monaco europe/paris
f4d2fe9e eet europe/athens
06f2b687 eire europe/belfast europe/dublin europe/guernsey europe/isle_of_man europe/jersey europe/london gb gb-eire
c1d09874 etc/gmt+1
2d067541 etc/gmt+10 hst pacific/honolulu pacific/johnston pacific/tahiti systemv/hst10 us/hawaii
3eadbbef etc/gmt+11 pacific/midway pacific/niue pacific/pago_pago pacific/samoa us/samoa
dc81d7ff etc/gmt+12
078e3981 etc/gmt+8 systemv/pst8
281567a4 etc/gmt+9 pacific/gambier systemv/yst9
00bf5e6e etc/gmt-11 pacific/guadalcanal pacific/pohnpei pacific/ponape sst
952898e7 etc/gmt-12 pacific/funafuti pacific/majuro pacific/tarawa pacific/wake pacific/wallis
0a3483d0 etc/gmt-13
cd1e27e6 etc/gmt-14
b7fa0a2b etc/gmt-5 indian/kerguelen indian/maldives
0259653a europe/andorra
bdef817b europe/astrakhan
74cde4da europe/belgrade europe/ljubljana europe/podgorica europe/sarajevo europe/skopje europe/zagreb
8299cb7c europe/bratislava europe/prague
38e7f6d2 europe/bucharest
1f6fead0 europe/budapest
e8bef3b8 europe/busingen europe/vaduz europe/zurich
e7e4fc17 europe/chisinau europe/tiraspol
f552b620 europe/gibraltar
7eeadc33 europe/helsinki europe/mariehamn
ed14b9fe europe/kaliningrad
7d2ba92f europe/kiev europe/kyiv europe/uzhgorod europe/zaporozhye
d5f34cd6 europe/kirov
19f889fb europe/lisbon portugal wet
65a80187 europe/madrid
47550570 europe/malta
dec9d00c europe/minsk
c734f557 europe/moscow w-su
fd124699 europe/riga
81feb97b europe/rome europe/san_marino europe/vatican
8a36d641 europe/samara
463cdab0 europe/saratov
fe7ae2e1 europe/simferopol
a61191df europe/sofia
fe6aa8b8 europe/tallinn
d900bf51 europe/tirane
0d3849b1 europe/ulyanovsk
52798ce8 europe/vienna
534b339f europe/vilnius
b8fa9c3e europe/volgograd
519a969f europe/warsaw poland
eea3539a indian/chagos
c97be84b indian/mauritius
e3f35779 kwajalein pacific/kwajalein
59631e29 mit pacific/apia
b74f3e18 nz-chat pacific/chatham
b414bc1e pacific/bougainville
23f742f2 pacific/efate
362ed320 pacific/enderbury pacific/kanton
53201c40 pacific/fakaofo
87b36b41 pacific/fiji
474671eb pacific/galapagos
d981f926 pacific/guam pacific/saipan
88d7479b pacific/kiritimati
faa32ac0 pacific/kosrae
bad499d4 pacific/marquesas
8b21ecea pacific/nauru
efd118d9 pacific/norfolk
9aca2246 pacific/noumea
0cd33dde pacific/pitcairn
9da76aca pacific/rarotonga
5afa18c0 pacific/tongatapu
e729fb68 systemv/ast4adt
edae9f56 systemv/cst6cdt
e060a0c7 systemv/est5edt
fe2e4c98 systemv/mst7mdt
fe1b4347 systemv/pst8pdt
1f955349 systemv/yst9ydt
"""
ORIGINAL_DIGESTS = {zone: line[:8] for line in _ZONES_BY_DIGEST.splitlines() for zone in line.split()[1:]}
