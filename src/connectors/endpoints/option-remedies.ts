/** Says what to write instead of the options that users know from Kafka's clients, Flink, Kafka Connect and pandas. */

const START_SPELLINGS =
  'autooffsetreset scanstartupmode startingoffset startingoffsets offset from frombeginning since deliverpolicy deliver ' +
  'scanstartuptimestampmillis startingtimestamp';

/**
 * The option of ours that a remedy needs, the spellings in lower case without punctuation, and the remedy.
 * The first that applies is shown.
 */
const REMEDIES: readonly (readonly [option: string, spellings: string, remedy: string])[] = [
  [
    'group',
    START_SPELLINGS,
    'write start=earliest, start=latest with --follow, start=group, or a time such as start=2026-03-01T00:00:00Z',
  ],
  ['start', START_SPELLINGS, 'write start=earliest, or start=latest with --follow'],
  ['group', 'groupid propertiesgroupid consumergroup', 'write group=NAME'],
  [
    'sasl',
    'bootstrapservers propertiesbootstrapservers brokers brokeraddress topic topics',
    'name the brokers and the topic in the URL, as in kafka://HOST:9092/TOPIC',
  ],
  [
    'sasl',
    'enableautocommit isolationlevel enableidempotence acks transactionalid processingguarantee sinkdeliveryguarantee',
    'remove it, since the connector makes its own settings for exactly-once',
  ],
  [
    'sasl',
    'securityprotocol ssl saslusername saslmechanisms sasljaasconfig sslcalocation username user',
    'use the options tls and sasl, which `rainstorm help kafka-hosted` explains',
  ],
  [
    'sslmode',
    'sslmode ssldisabled usessl',
    'write sslmode=disable, or prefer, require, verify-ca or verify-full',
  ],
  [
    'format',
    'table tablename dbtable',
    'for a database, end the URL with the table, as in DATABASE/TABLE',
  ],
  ['clientPrefix', 'qos', 'remove it, since QoS 1 is always used'],
  ['registry', 'schemaregistry schemaregistryurl avroconfluenturl', 'write registry.url=URL'],
  ['envelope', 'metadata includemetadata includeheaders', 'write envelope=true'],
  ['valueFormat', 'valuedeserializer valueserializer', 'write valueFormat=NAME'],
  ['keyFormat', 'keydeserializer keyserializer', 'write keyFormat=NAME'],
  ['compression', 'compressiontype codec', 'write compression=NAME'],
  [
    'keyBy',
    'primarykey pk pkfields upsert onconflict conflict uniquekey mergekey',
    'to keep one row for each key, write keep=last&keyBy=COLUMN',
  ],
  ['keyBy', 'key keys keyfield keyfields', 'write keyBy=COLUMN, and to upsert also keep=last'],
  [
    'again',
    'mode ifexists append insertmode writemode',
    'write again=append to add rows, or keep=last&keyBy=COLUMN to upsert them',
  ],
  ['partitionBy', 'partition partitioncols partitionedby', 'write partitionBy=COLUMN'],
  ['delimiter', 'sep separator fielddelimiter', 'write delimiter=CHARACTER'],
];

/** @param known the options of this source or sink */
export function remedyForOption(name: string, known: readonly string[]): string | undefined {
  const spelling = name.toLowerCase().replace(/[._-]/g, '');
  const found = REMEDIES.find(
    ([option, spellings]) => known.includes(option) && spellings.split(' ').includes(spelling),
  );
  return found?.[2];
}
