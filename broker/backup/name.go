package backup

import (
	"regexp"
	"time"
)

// These are the endings of the names of backups. An encrypted backup has both.
const (
	Extension          = ".tmq"
	EncryptedExtension = ".age"
)

const (
	nameTimeLayout = "20060102T150405Z"
	manualMark     = "-manual"
)

// ManualUploadAgeMax is the age at which the upload of a manual backup counts as abandoned.
const ManualUploadAgeMax = 7 * 24 * time.Hour

var generatedName = regexp.MustCompile(`(?:^|/)([0-9a-f]{32})/(\d{8}T\d{6}Z)(-manual)?\.tmq(\.age)?$`)

// Name is the generated name of a backup below a prefix: CLUSTER/TIME[-manual].tmq[.age]. Each
// cluster has its own folder, so that a restored copy never deletes the backups of the original.
type Name struct {
	Cluster   string    // the cluster ID
	Time      time.Time // when the backup started, in whole seconds
	Manual    bool      // the schedule neither counts nor deletes the backup
	Encrypted bool
}

// ParseName parses the end of an object's key. It returns false if that is not a generated name.
func ParseName(key string) (Name, bool) {
	parts := generatedName.FindStringSubmatch(key)
	if parts == nil {
		return Name{}, false
	}
	started, err := time.Parse(nameTimeLayout, parts[2])
	return Name{Cluster: parts[1], Time: started, Manual: parts[3] != "", Encrypted: parts[4] != ""}, err == nil
}

// In returns the location of the backup below a prefix.
func (n Name) In(prefix Location) Location {
	key := prefix.Folder().Key + n.Cluster + "/" + n.Time.UTC().Format(nameTimeLayout)
	if n.Manual {
		key += manualMark
	}
	key += Extension
	if n.Encrypted {
		key += EncryptedExtension
	}
	return prefix.WithKey(key)
}
