package message

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// These are the limits of SQS.
const (
	BytesMax        = 1 << 20 // of a message, and of all messages in a batch
	AttributesMax   = 10
	nameLengthMax   = 256 // of an attribute's name and of its data type
	tokenLengthMax  = 128
	numberDigitsMax = 38
)

// ValidateBody checks that a body has only the characters that SQS allows.
func ValidateBody(body string) error {
	if r, found := forbiddenCharacter(body); found {
		return fmt.Errorf("invalid binary character '#x%X' was found in the message body, the set of allowed characters is "+
			"#x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF", r)
	}
	return nil
}

// forbiddenCharacter returns the first character that XML does not allow, or the first byte that is
// not UTF-8.
func forbiddenCharacter(text string) (r rune, found bool) {
	for i := 0; i < len(text); {
		if b := text[i]; ' ' <= b && b < utf8.RuneSelf || b == '\t' || b == '\n' || b == '\r' {
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		switch {
		case size == 1:
			return rune(text[i]), true
		case r == 0xFFFE || r == 0xFFFF:
			return r, true
		}
		i += size
	}
	return 0, false
}

func isText(text string) bool {
	_, found := forbiddenCharacter(text)
	return !found
}

// IsToken reports whether text is a valid message group or deduplication ID, which has 1 to 128
// letters, digits and punctuation marks.
func IsToken(text string) bool {
	return text != "" && len(text) <= tokenLengthMax && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// ValidateAttributes checks the number, names, types and values of message attributes.
func ValidateAttributes(attributes map[string]Attribute) error {
	if len(attributes) > AttributesMax {
		return fmt.Errorf("number of message attributes [%d] exceeds the allowed maximum [%d]", len(attributes), AttributesMax)
	}
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		if err := validateName(name); err != nil {
			return err
		}
		if err := validateValue(name, attributes[name]); err != nil {
			return err
		}
	}
	return nil
}

// ValidateTopicAttribute checks one attribute of a message for a topic. Unlike a queue, a topic
// accepts the names for which IsDeliveryOption is true.
func ValidateTopicAttribute(name string, a Attribute) error {
	ordinary := name
	if IsDeliveryOption(name) {
		ordinary = strings.TrimPrefix(name, "AWS.")
	}
	if err := validateName(ordinary); err != nil {
		return err
	}
	return validateValue(name, a)
}

// IsDeliveryOption reports whether an attribute tells SNS how to deliver a text message or a push
// notification, as AWS.SNS.SMS.SenderID does.
func IsDeliveryOption(name string) bool {
	return strings.HasPrefix(name, "AWS.SNS.") || strings.HasPrefix(name, "AWS.MM.")
}

func validateValue(name string, a Attribute) error {
	if fault := a.fault(); fault != "" {
		return fmt.Errorf("message (user) attribute '%s' %s", name, fault)
	}
	return nil
}

func validateName(name string) error {
	lower := strings.ToLower(name)
	switch {
	case name == "" || utf8.RuneCountInString(name) > nameLengthMax:
		return fmt.Errorf("the name of a message (user) attribute must have 1 to %d characters", nameLengthMax)
	// AWS documents only ASCII, but accepts the letters and digits of every script.
	case strings.ContainsFunc(name, func(r rune) bool {
		return !isWordCharacter(r) && r != '.' && !unicode.In(r, unicode.Letter, unicode.Digit)
	}):
		return errors.New("the name of a message (user) attribute can only contain letters, digits, periods, hyphens and underscores")
	case strings.HasPrefix(lower, "aws.") || strings.HasPrefix(lower, "amazon."):
		return errors.New("you can't use message attribute names beginning with 'AWS.' or 'Amazon.'")
	case name[0] == '.' || name[len(name)-1] == '.' || strings.Contains(name, ".."):
		return errors.New("the name of a message (user) attribute cannot start or end with a period, or have successive periods")
	}
	return nil
}

func isWordCharacter(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '-' || r == '_'
}

// fault completes a sentence about what is wrong with an attribute, or returns "".
func (a *Attribute) fault() string {
	base := a.baseType()
	switch {
	case a.DataType == "":
		return "must contain a non-empty attribute type"
	case base != typeString && base != typeNumber && base != typeBinary || a.DataType == base+".":
		return "has an invalid type. You must use only the following supported type prefixes: Binary, Number, String"
	case len(a.DataType) > nameLengthMax || !isText(a.DataType):
		return fmt.Sprintf("has a type that is longer than %d bytes or contains invalid characters", nameLengthMax)
	case base == typeBinary && len(a.BinaryValue) == 0, base != typeBinary && a.StringValue == "":
		return fmt.Sprintf("must contain a non-empty value of type '%s'", base)
	case len(a.BinaryValue) > 0 && a.StringValue != "":
		return "must have only one of StringValue and BinaryValue"
	case !isText(a.StringValue):
		return "contains invalid binary characters"
	case a.DataType == typeNumberArray && isNumberArray(a.StringValue):
	case a.DataType == typeNumberArray && !isNumber(a.StringValue):
		return "must be a JSON array of numbers, such as [100, 50]"
	case base == typeNumber && !isNumber(a.StringValue):
		return fmt.Sprintf("must be a number of at most %d digits, between 10^-128 and 10^126", numberDigitsMax)
	}
	return ""
}

// typeNumberArray is a type that SNS's filter policies understand.
const typeNumberArray = "Number.Array"

func isNumberArray(text string) bool {
	elements, isArray := strings.CutPrefix(strings.TrimSpace(text), "[")
	if !isArray || !json.Valid([]byte(text)) {
		return false
	}
	elements = strings.TrimSpace(strings.TrimSuffix(elements, "]"))
	if elements == "" {
		return true
	}
	for element := range strings.SplitSeq(elements, ",") {
		if !isNumber(strings.TrimSpace(element)) {
			return false
		}
	}
	return true
}

func isNumber(text string) bool {
	// ParseFloat alone would also accept hexadecimal numbers, Inf and NaN.
	if strings.Trim(text, "0123456789+-.eE") != "" || strings.ContainsAny(text, "xX_") {
		return false
	}
	f, err := strconv.ParseFloat(text, 64)
	mantissa, _, _ := strings.Cut(strings.ToLower(text), "e")
	digits := strings.Trim(strings.Replace(mantissa, ".", "", 1), "+-0")
	f = max(f, -f)
	return err == nil && len(digits) <= numberDigitsMax && (digits == "" || 1e-128 <= f && f <= 1e126)
}
