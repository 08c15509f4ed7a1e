# Runs systemd as the first process of namespaces of its own, with logins by SSH as the user `lab`:
#
#   unshare --mount --pid --fork --uts --ipc --net --cgroup sh systemd-host.sh <folder> <public key>
#
# The files are those of this machine with a layer above them that is forgotten in the end.
set -e
folder=$1 key=$2 root=$1/root
mount --make-rprivate /
mkdir -p "$folder/layer" "$root"
mount -t tmpfs tmpfs "$folder/layer"
mkdir "$folder/layer/upper" "$folder/layer/work"
mount -t overlay overlay -o "lowerdir=/,upperdir=$folder/layer/upper,workdir=$folder/layer/work" "$root"
mount -t proc proc "$root/proc"
mount -t sysfs sysfs "$root/sys"
mount --rbind /dev "$root/dev"
# other tests keep files there, and logind cleans it at each logout
mount -t tmpfs tmpfs "$root/dev/shm"
mount -t tmpfs tmpfs "$root/run"
# what this machine keeps there would be removed one by one at the start
mount -t tmpfs tmpfs "$root/tmp"
mount -t tmpfs tmpfs "$root/var/tmp"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
ip link set lo up

units=$root/etc/systemd/system
rm -rf "$units"/*.wants
: >"$root/etc/fstab"
mkdir -p "$units/multi-user.target.wants" "$root/etc/systemd/logind.conf.d"
for unit in ssh systemd-logind; do
  ln -s "/lib/systemd/system/$unit.service" "$units/multi-user.target.wants/"
done
# what would touch the machine's devices, clock, network and kernel settings
for unit in systemd-udevd.service systemd-udev-trigger.service systemd-modules-load.service console-getty.service \
  systemd-timesyncd.service systemd-networkd.service dev-hugepages.mount sys-kernel-debug.mount \
  systemd-sysctl.service systemd-binfmt.service; do
  ln -sf /dev/null "$units/$unit"
done
printf '[Login]\nKillUserProcesses=yes\n' >"$root/etc/systemd/logind.conf.d/leftovers.conf"

chroot "$root" useradd --create-home --shell /bin/sh lab
mkdir -m 700 "$root/home/lab/.ssh"
printf '%s\n' "$key" >"$root/home/lab/.ssh/authorized_keys"
chroot "$root" chown -R lab /home/lab/.ssh
exec env -i container=other PATH=/usr/sbin:/usr/bin:/sbin:/bin \
  chroot "$root" /lib/systemd/systemd --unit=multi-user.target --log-target=console
