package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
)

// safeIntegerMax is the largest integer that JavaScript can tell from its neighbors.
const safeIntegerMax = 1<<53 - 1

var errNotAnObject = errors.New("the arguments must be a JSON object")

// encodeArguments returns the body of a job.
func encodeArguments(args any) ([]byte, error) {
	body, err := encodePortably(args)
	if err == nil && !isJSONObject(body) {
		return nil, errNotAnObject
	}
	return body, err
}

// decodeArguments decodes the body of a job. It ignores unknown arguments, which a newer
// deployment may have added.
func decodeArguments(body []byte, args any) error {
	if !isJSONObject(body) { // Package json would accept null.
		return errNotAnObject
	}
	return json.Unmarshal(body, args)
}

func isJSONObject(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{"))
}

// encodePortably encodes a value as JSON that every language reads as the same value.
func encodePortably(value any) ([]byte, error) {
	text, err := json.Marshal(value) // It refuses NaN and infinities.
	if err != nil {
		return nil, err
	}
	if integer := firstUnsafeInteger(text); integer != nil {
		return nil, fmt.Errorf("the integer %.40s is too large for JavaScript, whose limit is 2^53; send it as a string", integer)
	}
	return text, nil
}

// firstUnsafeInteger returns the digits of the first integer beyond safeIntegerMax in valid JSON,
// or nil if there is none.
func firstUnsafeInteger(text []byte) []byte {
	for len(text) > 0 {
		switch first := text[0]; {
		case first == '"':
			text = afterString(text)
		case first >= '0' && first <= '9':
			rest := bytes.TrimLeft(text, "0123456789.eE+-")
			number := text[:len(text)-len(rest)]
			if isUnsafeInteger(number) {
				return number
			}
			text = rest
		default:
			text = text[1:]
		}
	}
	return nil
}

func isUnsafeInteger(number []byte) bool {
	if bytes.ContainsAny(number, ".eE") {
		return false
	}
	n, _ := strconv.ParseUint(string(number), 10, 64) // An overflow gives the largest value.
	return n > safeIntegerMax
}

// afterString returns what follows the valid JSON string at the start of text.
func afterString(text []byte) []byte {
	i := 1
	for text[i] != '"' {
		if text[i] == '\\' {
			i++
		}
		i++
	}
	return text[i+1:]
}
