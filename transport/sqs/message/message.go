// Package message maps SQS messages to AMQP content and back, validates them, and computes their
// checksums. Every valid SQS message survives the round trip unchanged. docs/design/sqs.md explains
// the mapping.
//
// The package has no goroutines and no mutable state. Start reading at encode.go and decode.go.
package message

import (
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"io"
	"maps"
	"slices"
	"strings"
)

// Message is a message as SQS clients see it.
type Message struct {
	ID         string
	Body       string
	Attributes map[string]Attribute

	// These are the system attributes that are stored with the message. Each may be empty.
	GroupID, DeduplicationID string
	TraceHeader, SenderID    string
	SentMillis               int64

	// Copy is set if several messages may be stored with this ID. Each is received with its own.
	Copy bool
}

// Attribute is the value of a message attribute, in the form that requests and results have.
type Attribute struct {
	// DataType is String, Number or Binary, optionally followed by a dot and any text.
	DataType    string `json:"DataType"`
	StringValue string `json:"StringValue,omitempty"`
	BinaryValue []byte `json:"BinaryValue,omitempty"`
}

// These are the data types without a suffix.
const (
	typeString = "String"
	typeNumber = "Number"
	typeBinary = "Binary"
)

func (a *Attribute) baseType() string {
	base, _, _ := strings.Cut(a.DataType, ".")
	return base
}

// SizeBytes returns the size that counts toward the limits of SQS and SNS.
func SizeBytes(body string, attributes map[string]Attribute) int {
	n := len(body)
	for name, a := range attributes {
		n += len(name) + len(a.DataType) + len(a.StringValue) + len(a.BinaryValue)
	}
	return n
}

// Select returns the attributes that a receive asks for with MessageAttributeNames. A name may also
// be All, * or a prefix followed by .* and the result is nil if nothing matches. BodyEncoding is
// always included, because the body cannot be understood without it.
func Select(attributes map[string]Attribute, names []string) map[string]Attribute {
	var selected map[string]Attribute
	for name, a := range attributes {
		wanted := slices.ContainsFunc(names, func(pattern string) bool {
			prefix, isPrefix := strings.CutSuffix(pattern, ".*")
			return pattern == name || pattern == "All" || pattern == "*" || isPrefix && strings.HasPrefix(name, prefix)
		})
		if wanted || name == BodyEncoding {
			if selected == nil {
				selected = make(map[string]Attribute, len(attributes))
			}
			selected[name] = a
		}
	}
	return selected
}

// MD5OfBody returns the checksum with which SDKs verify a body.
func MD5OfBody(body string) string {
	sum := md5.Sum([]byte(body))
	return hex.EncodeToString(sum[:])
}

// MD5OfAttributes returns the checksum with which SDKs verify attributes, or "" if there are none.
func MD5OfAttributes(attributes map[string]Attribute) string {
	if len(attributes) == 0 {
		return ""
	}
	h := md5.New()
	write := func(text string) { // Writing to a hash cannot fail.
		_, _ = h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(text))))
		_, _ = io.WriteString(h, text)
	}
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		a := attributes[name]
		transport, value := byte(1), a.StringValue
		if a.baseType() == typeBinary {
			transport, value = 2, string(a.BinaryValue)
		}
		write(name)
		write(a.DataType)
		_, _ = h.Write([]byte{transport})
		write(value)
	}
	return hex.EncodeToString(h.Sum(nil))
}
