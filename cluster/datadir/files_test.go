package datadir

import (
	"path/filepath"
	"testing"
)

func TestReadJSON(t *testing.T) {
	path := filepath.Join(t.TempDir(), "receipt.json")
	if got, err := ReadJSON[CopyReceipt](path); got != (CopyReceipt{}) || err != nil {
		t.Errorf("without a file, ReadJSON() = %+v, %v; want the zero value", got, err)
	}
	want := CopyReceipt{To: "new"}
	if err := WriteJSON(path, want); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadJSON[CopyReceipt](path); got != want || err != nil {
		t.Errorf("ReadJSON() = %+v, %v; want %+v", got, err, want)
	}
	if err := ReplaceFile(path, []byte(`{"to":"new","log":1}`)); err != nil {
		t.Fatal(err)
	}
	if got, err := ReadJSON[CopyReceipt](path); got != (CopyReceipt{}) || err == nil {
		t.Errorf("for a corrupt file, ReadJSON() = %+v, %v; want only an error", got, err)
	}
}
