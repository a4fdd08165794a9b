package browse

import (
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// A detail that differs in each of a thousand error messages is rarely the cause of the failure, so
// groups ignore it. A status code is the exception: a 503 is worth a replay, and a 404 is not.

// These placeholders replace the details of an error message.
const (
	maskNumber = "#" // also for IDs, some of which happen to have only digits
	maskURL    = "<url>"
	maskHost   = "<host>"
	maskEmail  = "<email>"
)

// maskPassesMax bounds the work of groupText. A second pass almost never changes anything.
const maskPassesMax = 4

// groupText returns an error message as its group shows it: without its stack trace, and with
// placeholders for numbers, IDs, URLs, hosts and email addresses. The result is its own group text,
// so it can be used as a filter.
func groupText(failure string) string {
	failure = fsm.ErrorSummary(failure)
	for range maskPassesMax {
		masked := maskDetails(strings.ToValidUTF8(failure, "\uFFFD"))
		if len(masked) > command.FailureReasonBytesMax {
			masked = strings.ToValidUTF8(masked[:command.FailureReasonBytesMax], "")
		}
		if masked == failure {
			break
		}
		failure = masked
	}
	return failure
}

// maskDetails makes one pass over an error message, word by word.
func maskDetails(text string) string {
	var b strings.Builder
	b.Grow(len(text))
	previous := "" // the previous word, masked
	for text = strings.TrimFunc(text, isBlank); text != ""; {
		masked, length := maskWord(previous, text)
		switch {
		case length > 0:
			b.WriteString(masked)
			if !strings.EqualFold(previous, "http") || masked != "#.#" { // as in "HTTP/1.1 503"
				previous = masked
			}
			text = text[length:]
		case isBlank(rune(text[0])):
			b.WriteByte(' ')
			text = strings.TrimLeftFunc(text, isBlank)
		default:
			b.WriteByte(text[0])
			text = text[1:]
		}
	}
	return b.String()
}

// maskWord masks the word at the start of text, and returns how many bytes it has replaced. The
// length is 0 if text does not start with a word.
func maskWord(previous, text string) (masked string, length int) {
	switch {
	case text[0] == '/' && isOneOf(previous, "url", "uri", "get", "post", "put", "patch", "delete", "head"):
		return maskURL, urlLength(text)
	case text[0] == '<':
		for _, mask := range [...]string{maskURL, maskHost, maskEmail} {
			if strings.HasPrefix(text, mask) {
				return mask, len(mask)
			}
		}
	case text[0] == '[':
		if end := strings.IndexByte(text[:min(len(text), 64)], ']'); end > 0 && isIP(text[1:end]) {
			return maskHost, end + 1 + portLength(text[end+1:])
		}
	}
	word := wordAt(text)
	switch rest := text[len(word):]; {
	case word == "":
		return "", 0
	case strings.HasPrefix(rest, "://"):
		return maskURL, urlLength(text)
	case strings.HasPrefix(rest, "@") && strings.Contains(wordAt(rest[1:]), "."):
		return maskEmail, len(word) + 1 + len(wordAt(rest[1:]))
	case isHost(previous, word, rest):
		return maskHost, len(word) + portLength(rest)
	case isStatusCode(previous, word, rest):
		return word, len(word)
	}
	return maskIDs(word), len(word)
}

// wordAt returns the word at the start of text. It starts and ends with an ASCII letter or digit.
func wordAt(text string) string {
	end := 0
	for i := range len(text) {
		if isAlphanumeric(text[i]) {
			end = i + 1
		} else if i == 0 || !strings.Contains(".-_+", text[i:i+1]) {
			break
		}
	}
	return text[:end]
}

// urlLength returns the length of the URL at the start of text, without punctuation that follows.
func urlLength(text string) int {
	if end := strings.IndexFunc(text, func(r rune) bool { return isBlank(r) || strings.ContainsRune("\"'`<>", r) }); end >= 0 {
		text = text[:end]
	}
	return len(strings.TrimRight(text, ".,:;)]}"))
}

// portLength returns the length of a port such as ":443" at the start of text, or 0.
func portLength(text string) int {
	port, found := strings.CutPrefix(text, ":")
	if port = wordAt(port); !found || !isNumber(port) {
		return 0
	}
	return 1 + len(port)
}

// isHost reports whether a word is a host. Class names, file names and routing keys have dots too,
// so a name counts only if it has a common top-level domain or follows a word such as "lookup".
func isHost(previous, word, rest string) bool {
	dot := strings.LastIndexByte(word, '.')
	if isOneOf(previous, "host", "hostname", "lookup", "tcp", "udp", "enotfound", "econnrefused") && !isNumber(word) {
		return dot > 0 || strings.ContainsAny(word, "-"+digits) || portLength(rest) > 0
	}
	if dot < 0 {
		return word == "localhost"
	}
	switch word[dot+1:] {
	case "com", "org", "net", "io", "dev", "app", "co", "edu", "gov", "biz", "cloud", "ai", "eu", "us", "uk", "de", "fr", "nl", "ch", "ca", "au", "jp", "cn", "br", "ru",
		"example", "test", "invalid", "internal", "local", "lan", "svc":
		return true
	}
	return isDigit(word[0]) && isIP(word)
}

func isIP(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil
}

// isStatusCode reports whether a word is a status code or an error code, judging by its neighbors.
func isStatusCode(previous, word, rest string) bool {
	if len(word) > 5 || !isDigit(word[0]) {
		return false
	}
	code, err := strconv.Atoi(word)
	switch {
	case isOneOf(previous, "sqlstate"):
		return true
	case err != nil || len(word) > 4:
		return false
	case isOneOf(previous, "status", "statuscode", "status_code", "code", "errno", "signal"):
		return true
	case isOneOf(previous, "http", "https", "smtp", "httperror"):
		return code >= 100 && code < 600
	case isOneOf(previous, "error"):
		return code >= 400
	case code < 400 || code >= 600:
		return false
	case isOneOf(previous, "", maskURL, maskHost, "returned", "responded", "response", "replied", "answered", "failed", "with", "got"):
		return true
	}
	rest = strings.TrimLeft(rest, " :(")
	return slices.ContainsFunc([]string{http.StatusText(code), "Client Error", "Server Error"}, func(phrase string) bool {
		return phrase != "" && len(rest) >= len(phrase) && strings.EqualFold(rest[:len(phrase)], phrase)
	})
}

// maskIDs masks the IDs and the numbers in a word.
func maskIDs(word string) string {
	if len(word) < idLengthMin && !strings.ContainsAny(word, digits) {
		return word
	}
	var b strings.Builder
	for word != "" {
		end := strings.IndexAny(word, ".-_+")
		switch {
		case startsWithUUID(word):
			end = uuidLength
		case end < 0:
			end = len(word)
		case end == 0:
			end = 1
		}
		if part := word[:end]; startsWithUUID(part) || isID(part) {
			b.WriteString(maskNumber)
		} else {
			b.WriteString(maskNumbers(part))
		}
		word = word[end:]
	}
	return b.String()
}

const (
	idLengthMin = 8
	uuidLength  = 36
	hexDigits   = digits + "abcdefABCDEF"
)

func startsWithUUID(text string) bool {
	return len(text) >= uuidLength && text[8] == '-' && text[13] == '-' && text[18] == '-' && text[23] == '-' && strings.Trim(text[:uuidLength], hexDigits+"-") == ""
}

// isID reports whether letters and digits look random. A name such as Base64Error has only one
// number and few capitals.
func isID(text string) bool {
	if len(text) < idLengthMin {
		return false
	}
	numbers, capitals := 0, 0
	for i := range len(text) {
		switch {
		case isDigit(text[i]) && (i == 0 || !isDigit(text[i-1])):
			numbers++
		case text[i] >= 'A' && text[i] <= 'Z':
			capitals++
		}
	}
	return numbers > 1 || numbers == 1 && 3*capitals > len(text) || strings.Trim(text, hexDigits) == ""
}

// maskNumbers replaces every run of digits with maskNumber.
func maskNumbers(text string) string {
	if !strings.ContainsAny(text, digits) {
		return text
	}
	var b strings.Builder
	for i := range len(text) {
		switch {
		case !isDigit(text[i]):
			b.WriteByte(text[i])
		case i == 0 || !isDigit(text[i-1]):
			b.WriteString(maskNumber)
		}
	}
	return b.String()
}

func isOneOf(word string, words ...string) bool {
	return slices.ContainsFunc(words, func(w string) bool { return len(w) == len(word) && strings.EqualFold(w, word) })
}

func isNumber(text string) bool { return text != "" && strings.Trim(text, digits) == "" }
func isDigit(c byte) bool       { return c >= '0' && c <= '9' }
func isBlank(r rune) bool       { return r <= ' ' || r == 0x7f }

func isAlphanumeric(c byte) bool { return isDigit(c) || c|0x20 >= 'a' && c|0x20 <= 'z' }
