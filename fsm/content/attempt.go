package content

import "strconv"

// AttemptNumber parses a value of HeaderAttempt. ok is false unless the value has the form in which
// the broker writes it, which is a string of digits. Any other value belongs to the publisher.
func AttemptNumber(value any) (number uint64, ok bool) {
	text, _ := value.(string)
	number, err := strconv.ParseUint(text, 10, 31)
	return number, err == nil
}

// RemoveCopiedAttempt removes HeaderAttempt from the headers of a copy if HeaderRetriesLeft shows
// that the broker wrote it. The copy then starts at its first attempt.
func RemoveCopiedAttempt(headers map[string]any) {
	if _, isFromDelivery := headers[HeaderRetriesLeft]; isFromDelivery {
		delete(headers, HeaderAttempt)
	}
}
