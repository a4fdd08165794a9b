package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/triagemq/triagemq/broker/zonedata"
)

func TestLogZoneData(t *testing.T) {
	old := t.TempDir()
	err := os.CopyFS(old, fstest.MapFS{"Etc/UTC": {}, "+VERSION": {Data: []byte("2025c\n")}})
	if err != nil {
		t.Fatal(err)
	}
	for override, wanted := range map[string][]string{
		"":                            {"release=" + zonedata.BuiltInRelease(), "source=built-in"},
		filepath.Join(old, "missing"): {"ignoring ZONEINFO", "no such file", "source=built-in"},
		old:                           {"ZONEINFO has older", "release=2025c", "source=ZONEINFO", "America/Vancouver"},
	} {
		var out strings.Builder
		cfg := Config{LogLevel: "info", LogFormat: LogText}
		logZoneData(zonedata.New(override), cfg.Logger(&out))
		for _, want := range wanted {
			if !strings.Contains(out.String(), want) {
				t.Errorf("with ZONEINFO=%s, the log lacks %q:\n%s", override, want, out.String())
			}
		}
	}
}
