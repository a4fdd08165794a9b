package content

import (
	"math"
	"math/bits"
	"strings"
)

// Truncate returns the integer part of a number: an integer, a float, a decimal, or a string or
// byte array that spells one, such as "1500.37" or "1.5e3". Numbers beyond int64, infinities
// included, become ±math.MaxInt64. ok is false for NaN and for values that are not numbers.
//
// It uses integer arithmetic only, so every replica computes the same result.
func Truncate(v any) (n int64, ok bool) {
	switch v := v.(type) {
	case uint64:
		return int64(min(v, math.MaxInt64)), true
	case Float32:
		return v.widen().truncate()
	case Float64:
		return v.truncate()
	case Decimal:
		// The value is signed: that is how clients send negative decimals.
		return scale(int64(int32(v.Value)), -int64(v.Scale)), true
	case string:
		return truncateText(v)
	case []byte:
		return truncateText(string(v))
	}
	return Integer(v)
}

func (f Float64) truncate() (n int64, ok bool) {
	const fractionBits, exponentMask, exponentBias = 52, 0x7ff, 1023
	exponent, fraction := int(f>>fractionBits&exponentMask), uint64(f)&(1<<fractionBits-1)
	// The magnitude is significand × 2^shift. Subnormal numbers lack the leading bit, but they are
	// shifted to 0 with or without it.
	significand, shift := fraction|1<<fractionBits, exponent-exponentBias-fractionBits
	switch {
	case exponent == exponentMask && fraction != 0:
		return 0, false
	case shift < 0:
		n = int64(significand >> -shift)
	case shift < bits.LeadingZeros64(significand):
		n = int64(significand << shift)
	default:
		n = math.MaxInt64
	}
	if f>>63 != 0 {
		n = -n
	}
	return n, true
}

// truncateText reads a number in decimal notation, with an optional sign, fraction and exponent.
func truncateText(text string) (n int64, ok bool) {
	mantissa, exponentText, hasExponent := strings.Cut(strings.ReplaceAll(text, "E", "e"), "e")
	sign, mantissa := cutSign(mantissa)
	exponentSign, exponentText := cutSign(exponentText)
	whole, fraction, _ := strings.Cut(mantissa, ".")
	digits := whole + fraction
	if !isDigits(digits) || hasExponent && !isDigits(exponentText) {
		return 0, false
	}
	// The exponent moves the decimal point. The bound keeps the sum from overflowing.
	point := int64(len(whole)) + exponentSign*min(digitsValue(exponentText), math.MaxInt64/2)
	kept := min(max(point, 0), int64(len(digits)))
	return sign * scale(digitsValue(digits[:kept]), point-kept), true
}

func cutSign(text string) (sign int64, rest string) {
	if rest, negative := strings.CutPrefix(text, "-"); negative {
		return -1, rest
	}
	return 1, strings.TrimPrefix(text, "+")
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

// digitsValue returns the value of decimal digits, at most math.MaxInt64.
func digitsValue(digits string) (n int64) {
	for _, c := range []byte(digits) {
		digit := int64(c - '0')
		if n > (math.MaxInt64-digit)/10 {
			return math.MaxInt64
		}
		n = n*10 + digit
	}
	return n
}

// scale returns the integer part of n × 10^exponent, at most math.MaxInt64. A negative n needs an
// exponent that is not positive.
func scale(n, exponent int64) int64 {
	for ; exponent < 0 && n != 0; exponent++ {
		n /= 10
	}
	for ; exponent > 0 && n != 0; exponent-- {
		if n > math.MaxInt64/10 {
			return math.MaxInt64
		}
		n *= 10
	}
	return n
}
