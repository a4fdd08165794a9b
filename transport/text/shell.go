package text

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ShellWord quotes a value as one word of a command that the user can paste into a shell.
func ShellWord(value string) string {
	if Escape(value) != value {
		return dollarQuoted(value)
	}
	if value != "" && !strings.ContainsFunc(value, func(r rune) bool {
		return unicode.IsSpace(r) || strings.ContainsRune("'\"\\$`!*?[](){}<>|&;#~=^", r)
	}) && value[0] != '-' {
		return value
	}
	return "'" + strings.ReplaceAll(value, "'", `'\''`) + "'"
}

// dollarQuoted quotes a value as $'…', the only form in which a shell reads escaped bytes.
// Everything but letters and digits is escaped, so the word is harmless in a shell that lacks this
// form.
func dollarQuoted(value string) string {
	word := []byte("$'")
	for _, b := range []byte(value) {
		if b < utf8.RuneSelf && (unicode.IsLetter(rune(b)) || unicode.IsDigit(rune(b))) {
			word = append(word, b)
		} else {
			word = fmt.Appendf(word, `\x%02x`, b)
		}
	}
	return string(word) + "'"
}
