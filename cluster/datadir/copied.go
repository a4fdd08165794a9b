package datadir

import (
	"os"
	"path/filepath"

	"github.com/triagemq/triagemq/broker/replicated"
)

const copyReceiptFile = "copied.json"

// CopyReceipt records that standby copy has left no message of a superseded cluster's log behind.
type CopyReceipt struct {
	Log replicated.LogPrefix `json:"log"`
	To  string               `json:"to"` // the ID of the cluster that has the copies
}

// WriteCopyReceipt stores a receipt in a data directory, whose node may be running.
func WriteCopyReceipt(dataDir string, r CopyReceipt) error {
	path := filepath.Join(dataDir, copyReceiptFile)
	if err := WriteJSON(path, r); err != nil {
		return err
	}
	return os.Chmod(path, 0o644) // The command may run as root, and the node as another user.
}

// ReadCopyReceipt returns the receipt in a data directory, or the zero value if there is none.
func ReadCopyReceipt(dataDir string) (CopyReceipt, error) {
	return ReadJSON[CopyReceipt](filepath.Join(dataDir, copyReceiptFile))
}
