package mutants

import "time"

// ofDisks are bugs in what a node writes to its disk, and takes from it.
func ofDisks() []Mutant {
	return []Mutant{
		{
			Name: "fsync-late", About: "log entries count as stored before they are on the disk, where they get once a second",
			Bug: []Edit{
				{"cluster/guard/waltail.go", "\tif err == nil {\n\t\terr = w.file.Sync()\n", "\tif err == nil && time.Since(w.synced) >= time.Second {\n\t\terr, w.synced = w.file.Sync(), time.Now()\n"},
				{"cluster/guard/waltail.go", "\tfiler *segmentFiler\n", "\tfiler *segmentFiler\n\tsynced time.Time\n"},
				{"cluster/guard/waltail.go", "\t\"sync\"\n", "\t\"sync\"\n\t\"time\"\n"},
				{"cluster/guard/durable.go", "\tif !d.dirty.Swap(false) {\n", "\tif true {\n"},
			},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"power-all"}, Length: time.Minute, Checkers: []string{"total", "availability"}, Needs: Disks},
		},
		{
			Name: "fsync-error-ignored", About: "an fsync of the log that fails is taken for one that worked",
			Bug: []Edit{
				{"cluster/guard/waltail.go", "\t\terr = w.file.Sync()\n", "\t\t_ = w.file.Sync()\n"},
				{"cluster/guard/durable.go", "\treturn d.f.Sync()\n}\n\nfunc (d *durableIndex) close()", "\t_ = d.f.Sync()\n\treturn nil\n}\n\nfunc (d *durableIndex) close()"},
			},
			Trial: Trial{Test: Test{"./cluster/guard", "TestFailedSyncIsTold"}},
		},
		{
			Name: "snapshot-folder-unsynced", About: "a snapshot gets its name, and the log before it is deleted, while its folder is not on the disk",
			Bug:   []Edit{{"cluster/storage/sink.go", "errors.Join(datadir.SyncFolder(k.store.Path), k.store.reap())", "k.store.ReapSnapshots()"}},
			Stage: []Edit{snapshotsOften, {"cluster/config.go", "TrailingTime: time.Minute,", "TrailingTime: 0,"}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"power-all"}, Length: time.Minute, Checkers: []string{"total", "availability"}, Needs: Disks},
		},
		{
			Name: "no-checksum", About: "log entries are applied whether they match their checksum or not",
			Bug:   []Edit{{"cluster/guard/checksum.go", "\tif binary.BigEndian.Uint32(l.Extensions[1:]) != checksum(l) {\n", "\tif false {\n"}},
			Trial: Trial{Test: Test{"./cluster/guard", "TestDamageAtWork"}},
		},
		{
			Name: "damage-cut", About: "a log that is damaged is cut where the damage begins, as if what follows had never been stored",
			Bug: []Edit{
				{"cluster/guard/recover.go", "\tif last < durable {\n", "\tif false {\n"},
				{"cluster/guard/recover.go", "\tif bad <= durable {\n", "\tif false {\n"},
			},
			Trial: Trial{Test: Test{"./cluster/guard", "TestDamage"}},
		},
	}
}
