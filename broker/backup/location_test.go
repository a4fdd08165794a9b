package backup

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

func TestParseLocation(t *testing.T) {
	for text, want := range map[string]Location{
		"s3://bucket":           {Bucket: "bucket"},
		"s3://bucket/":          {Bucket: "bucket"},
		"s3://my.bucket/a/b/":   {Bucket: "my.bucket", Key: "a/b/"},
		"s3://bucket/ü %20+#@x": {Bucket: "bucket", Key: "ü %20+#@x"},
	} {
		if got, err := ParseLocation(text); got != want || err != nil {
			t.Errorf("ParseLocation(%q) = %+v, %v; want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{
		"", "/backups", "gs://bucket", "s3:/bucket", "s3://", "s3:///key", "s3://b", "s3://host:9000/bucket",
		"s3://bucket//", "s3://bucket/a//b", "s3://bucket/../b", "s3://bucket/./b", "s3://bucket/a\n",
		"s3://id:hunter2@bucket/a", "s3://id:hunter2/x@bucket/a", "s3://bucket/a?secret=hunter2",
		"s3://bucket/" + strings.Repeat("k", 1000),
	} {
		_, err := ParseLocation(text)
		if err == nil {
			t.Errorf("ParseLocation(%q) succeeded", text)
		} else if strings.Contains(err.Error(), "hunter2") {
			t.Errorf("the error reveals a secret: %v", err)
		} else if !strings.Contains(text, "hunter2") && !strings.Contains(err.Error(), strconv.Quote(text)) {
			t.Errorf("the error does not quote %q: %v", text, err)
		}
	}
}

func TestFolderHasOneFinalSlash(t *testing.T) {
	for key, want := range map[string]string{"": "s3://bucket/", "shop": "s3://bucket/shop/", "shop/": "s3://bucket/shop/"} {
		if got := (Location{Bucket: "bucket", Key: key}).Folder().String(); got != want {
			t.Errorf("the folder for the key %q is %s, want %s", key, got, want)
		}
	}
}

func TestNames(t *testing.T) {
	cluster, started := strings.Repeat("0a", 16), time.Date(2026, time.March, 4, 5, 6, 7, 0, time.UTC)
	for want, name := range map[string]Name{
		"shop/" + cluster + "/20260304T050607Z.tmq":            {Cluster: cluster, Time: started},
		"shop/" + cluster + "/20260304T050607Z-manual.tmq.age": {cluster, started, true, true},
	} {
		key := name.In(Location{Bucket: "bucket", Key: "shop"}).Key
		if key != want {
			t.Errorf("the key of %+v is %s, want %s", name, key, want)
		}
		if got, ok := ParseName(key); !ok || got != name {
			t.Errorf("ParseName(%q) = %+v, %v; want %+v", key, got, ok, name)
		}
	}
	for _, key := range []string{
		"20260304T050607Z.tmq", "x" + cluster + "/20260304T050607Z.tmq", cluster + "/20261304T050607Z.tmq",
		cluster + "/20260304T050607Z.tmq.bak",
	} {
		if _, ok := ParseName(key); ok {
			t.Errorf("ParseName(%q) succeeded", key)
		}
	}
}
