package flags

import (
	"fmt"
	"strings"
)

// List is a flag.Value for a flag that can be repeated, or can have values separated by commas.
type List []string

// String implements flag.Value.
func (l *List) String() string { return strings.Join(*l, ",") }

// Set implements flag.Value.
func (l *List) Set(text string) error {
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		if part != "" {
			*l = append(*l, part)
		}
	}
	return nil
}

// secretBytesMin is the length from which a mistaken value may be a secret key.
const secretBytesMin = 16

// Recipient checks that value begins like an age public key. The error never quotes a secret key.
func Recipient(name, value string) error {
	switch {
	case strings.Contains(strings.ToUpper(value), "AGE-SECRET-KEY"):
		return fmt.Errorf("--%s: this is a secret key; give the public key, which \"age-keygen -y\" prints", name)
	case strings.HasPrefix(value, "age1"):
		return nil
	case len(value) < secretBytesMin:
		return fmt.Errorf("--%s %q: expected an age public key (age1...)", name, value)
	}
	return fmt.Errorf("--%s: expected an age public key (age1...)", name)
}
