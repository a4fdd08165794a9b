package content

import (
	"fmt"
	"slices"
	"strings"
)

// InRFC3339 rewrites the usual spellings of a time with a zone for InstantMillis, and returns any
// other value as it is. Apply uses it, so it can change only with a feature level.
//
//	2030-01-31T09:00Z                        no seconds
//	2030-01-31T09:00:00,5+0100               a decimal comma, and a zone without a colon
//	2030-01-31 09:00:00+01                   PostgreSQL
//	2030-01-31 09:00:00 UTC                  Ruby
//	2030-01-31 09:00:00 +0100 CET            Go
//	2030-01-31T09:00:00+01:00[Europe/Paris]  Java and JavaScript's Temporal
//	20300131T090000Z                         the basic format of ISO 8601
//	Thu, 31 Jan 2030 09:00:00 GMT            HTTP and e-mail
func InRFC3339(v any) any {
	const textBytesMax = 128
	text, _ := v.(string)
	if b, isBytes := v.([]byte); isBytes {
		text = string(b)
	}
	if len(text) > textBytesMax {
		return v
	}
	date, rest, hasDate := cutDate(strings.TrimSpace(text))
	clock, rest, hasClock := cutClock(rest)
	if !hasDate || !hasClock {
		return v
	}
	return date + "T" + clock + zoneInRFC3339(rest)
}

// cutLayout removes the beginning of a text if it matches a layout.
func cutLayout(text, layout string) (match, rest string, ok bool) {
	if len(text) < len(layout) || !matchesLayout(text[:len(layout)], layout) {
		return "", text, false
	}
	return text[:len(layout)], text[len(layout):], true
}

func cutDate(text string) (date, rest string, ok bool) {
	if m, rest, ok := cutLayout(text, "0000-00-00T"); ok {
		return m[:10], rest, true
	}
	if m, rest, ok := cutLayout(text, "00000000T"); ok {
		return m[:4] + "-" + m[4:6] + "-" + m[6:8], rest, true
	}
	_, text, _ = strings.Cut(text, ", ") // the day of the week
	words := strings.SplitN(text, " ", 4)
	if len(words) < 4 {
		return "", "", false
	}
	months := strings.Fields("Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")
	month := slices.Index(months, words[1]) + 1 // parseRFC3339 refuses 0.
	return fmt.Sprintf("%s-%02d-%02s", words[2], month, words[0]), words[3], true
}

func cutClock(text string) (clock, rest string, ok bool) {
	for _, layout := range [...]string{"00:00:00", "000000", "00:00", "0000"} {
		m, rest, ok := cutLayout(text, layout)
		if !ok {
			continue
		}
		digits := strings.ReplaceAll(m, ":", "")
		if len(digits) == 4 {
			return digits[:2] + ":" + digits[2:] + ":00", rest, true
		}
		clock = digits[:2] + ":" + digits[2:4] + ":" + digits[4:]
		if !strings.HasPrefix(rest, ".") && !strings.HasPrefix(rest, ",") {
			return clock, rest, true
		}
		zone := strings.TrimLeft(rest[1:], "0123456789")
		return clock + "." + rest[1:len(rest)-len(zone)], zone, true
	}
	return "", "", false
}

// zoneInRFC3339 returns "" for a zone that it does not know. A name after an offset is ignored.
func zoneInRFC3339(text string) string {
	zone, _, _ := strings.Cut(strings.TrimPrefix(text, " "), "[")
	if zone == "Z" || zone == "z" || zone == "UTC" || zone == "GMT" {
		return "Z"
	}
	zone, _, _ = strings.Cut(zone, " ")
	sign, offset := zone[:min(len(zone), 1)], zone[min(len(zone), 1):]
	switch {
	case sign != "+" && sign != "-":
		return ""
	case matchesLayout(offset, "00"):
		return zone + ":00"
	case matchesLayout(offset, "0000"):
		return sign + offset[:2] + ":" + offset[2:]
	}
	return zone
}

// InstantLike returns a time in the same form as the value old, which InstantMillis has accepted.
// The time is rounded down where that form has only seconds.
func InstantLike(old any, millis int64) any {
	var text string
	switch old := old.(type) {
	case Timestamp:
		return Timestamp(millis / 1000)
	case string:
		text = old
	case []byte:
		text = string(old)
	default:
		return millis
	}
	if _, isNumber := Truncate(text); isNumber {
		return fmt.Sprint(millis)
	}
	return formatRFC3339(millis)
}

// formatRFC3339 formats a time from 1970 on, in whole seconds. It writes the zone as an offset,
// because Python before 3.11 cannot parse Z.
func formatRFC3339(millis int64) string {
	const daySeconds = 24 * 3600
	days, seconds := millis/1000/daySeconds, millis/1000%daySeconds
	year, month := 1970+days/366, int64(1)
	for daysBefore(year, 13) <= days {
		year++
	}
	for daysBefore(year, month+1) <= days {
		month++
	}
	day := days - daysBefore(year, month) + 1
	return fmt.Sprintf("%04d-%02d-%02dT%02d:%02d:%02d+00:00", year, month, day, seconds/3600, seconds/60%60, seconds%60)
}
