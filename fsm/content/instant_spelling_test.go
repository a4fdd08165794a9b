package content

import (
	"testing"
	"time"
)

func TestInRFC3339(t *testing.T) {
	want := time.Date(2030, 1, 3, 9, 0, 0, 0, time.UTC).UnixMilli()
	for text, offsetMillis := range map[string]int64{
		"2030-01-03T09:00Z":                       0,
		"2030-01-03T09:00:00+0000":                0,
		"2030-01-03T10:00:00,5+0100":              500,
		"2030-01-03T03:30:00.25-0530":             250,
		"2030-01-03 10:00:00+01":                  0,
		" 2030-01-03 09:00:00 UTC ":               0,
		"2030-01-03 10:00:00 +0100 CET":           0,
		"2030-01-03 10:00:00 +01:00":              0,
		"2030-01-03T10:00:00+01:00[Europe/Paris]": 0,
		"20300103T090001Z":                        1000,
		"20300103T0900Z":                          0,
		"Thu, 03 Jan 2030 09:00:00 GMT":           0,
		"Thu, 3 Jan 2030 10:00:00 +0100":          0,
	} {
		for _, v := range []any{text, []byte(text)} {
			if got, fault := InstantMillis(InRFC3339(v)); got != want+offsetMillis || fault != "" {
				t.Errorf("%q is %d (%s), want %d", text, got, fault, want+offsetMillis)
			}
		}
	}
	for _, v := range []any{
		"2030-01-03T09:00", "2030-01-03T09:00:00", "2030-01-03", "2030-01-03 09:00:00 CET", "2030-01-03T09:00:00[Europe/Paris]",
		"2030-01-03T09:00:00+1", "2030-01-03T09:00.5Z", "2030-01-03T09:00:00.Z", "2030-02-30T09:00Z", "Thu, 03 Foo 2030 09:00:00 GMT",
		"Thu, 03 Jan 30 09:00:00 GMT", "Thu, 03", "2030-01-03T09:00:00 0100", true,
	} {
		if got, fault := InstantMillis(InRFC3339(v)); fault == "" {
			t.Errorf("%v is %d, want a fault", v, got)
		}
	}
}

func TestInstantLike(t *testing.T) {
	for _, c := range []struct{ old, want any }{
		{int64(1), int64(1_500)}, {Timestamp(9), Timestamp(1)}, {"17", "1500"}, {[]byte("2030-01-03T09:00Z"), "1970-01-01T00:00:01+00:00"},
	} {
		if got := InstantLike(c.old, 1_500); got != c.want {
			t.Errorf("InstantLike(%v) = %v, want %v", c.old, got, c.want)
		}
	}
	for at := time.Unix(0, 0).UTC(); at.Year() < 2110; at = at.Add(23*time.Hour + 61*time.Second) {
		if got, want := formatRFC3339(at.UnixMilli()), at.Format("2006-01-02T15:04:05-07:00"); got != want {
			t.Fatalf("formatRFC3339() = %s, want %s", got, want)
		}
	}
}
