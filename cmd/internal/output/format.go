package output

import (
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/transport/text"
)

// Messages formats a number of messages, such as "1 message" or "2 messages".
func Messages(n int) string { return Count(n, "message") }

// Count formats a number with a noun, and appends "s" to the noun unless n is 1.
func Count(n int, noun string) string { return phrase.Count(n, noun) }

// ShellWord quotes a value as one word of a command that the user can paste into a shell.
func ShellWord(value string) string { return text.ShellWord(value) }

// Seconds formats a duration in seconds with at most two units, such as "3h12m". It returns "?" for
// nil.
func Seconds(seconds *float64) string {
	if seconds == nil {
		return "?"
	}
	return Duration(time.Duration(*seconds * float64(time.Second)))
}

// Duration formats a duration like Seconds.
func Duration(d time.Duration) string { return phrase.Duration(d) }
