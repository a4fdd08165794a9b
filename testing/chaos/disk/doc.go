// Package disk gives a node a disk that can be broken on purpose: it loses what was never fsynced when the power fails, refuses writes, hangs, is slow, is full. It
// needs Linux, root, and /dev/fuse or loop devices; elsewhere Open says so. Harm to files at rest needs none of this: package nemesis does it on any folder.
//
//	d, err := disk.Open(disk.Strict, dir, disk.SizeDefault)
//	… a process works in d.Path() and is killed …
//	err = d.LosePower(nil)
//	… the next process finds what the first has fsynced, and nothing else …
//
// Two kinds of disk break in the same ways, as far as they can:
//
//	Strict  a file system of our own (FUSE) that keeps what POSIX promises and not a byte more. All faults. It runs in this process: no loss of power is faster
//	Ext4    a real ext4 in a file. Its journal commits much that nobody has fsynced, as it does for users: programs may rely on more than they know
//
// # What a Strict disk keeps
//
// It is as forgetful as a disk may be. When the power fails,
//
//   - a file has the content and the length that it had at its last fsync or fdatasync, nothing if there was none;
//   - a folder has the entries that it had at its own last fsync. A file that was fsynced and whose folder was not is gone; a file that was removed, or renamed over, is
//     back. A folder that was made and whose parent was not fsynced is gone with all that is in it;
//   - folders forget each for itself: after a rename from one to another the file may be in both, or in neither. The file systems of Linux are kinder here.
//
// That is LosePower(nil). With a source of randomness a part of the rest survives too, as the kernel may have written anything at any time: of each file some
// sectors of 512 bytes are new and some old, its length is either; of each folder one of the states that it had since its last fsync is there, so that a rename within
// it happened or did not.
//
// An fsync that fails does as that of an ext4: what it should have written is not on the disk, but stays in the kernel's memory, where it counts as clean. The next process reads it there, and its
// fsync succeeds without writing it. It is gone when the power fails, or the kernel needs the memory; a page that is changed again is written as a whole.
//
// Modes and times are not forgotten. A hard link is an entry like any other. Symbolic links, special files, extended attributes and holes punched into files are refused. Nothing is ever
// fsynced below: a strict disk is faster than most real ones.
//
// # What is left behind
//
// A process that dies leaves its mounts. The next Open on the machine, of whatever process, finds them by their names, unmounts them and logs it.
//
// Goroutines: a Strict disk owns those of its FUSE server, which Close joins. Methods of a Disk may be called by several goroutines. Start reading at Disk, then file
// and folder, which are the model, then strictFS, which speaks FUSE.
package disk
