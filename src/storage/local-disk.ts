/** Tells local file systems from those that other machines may change. */

/** Types of `statfs` whose disk one kernel has to itself. */
const LOCAL_DISKS = new Set([
  0xef53, // ext2, ext3, ext4
  0x5846_5342, // xfs
  0x9123_683e, // btrfs
  0x0102_1994, // tmpfs
  0x8584_58f6, // ramfs
  0x794c_7630, // overlayfs
  0xf2f5_2010, // f2fs
  0x2fc1_2fc1, // zfs
  0xca45_1a4e, // bcachefs
  0x3153_464a, // jfs
  0x5265_4973, // reiserfs
]);

/** Takes the result of `statfs`. */
export function isLocalDisk({ type }: { readonly type: number }): boolean {
  return LOCAL_DISKS.has(type);
}
