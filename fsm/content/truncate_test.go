package content

import (
	"math"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

func TestTruncate(t *testing.T) {
	const most = math.MaxInt64
	for _, c := range []struct {
		value any
		want  int64
	}{
		{int8(-7), -7}, {uint64(math.MaxUint64), most},
		{Float32(math.Float32bits(1500.37)), 1500}, {Float32(math.Float32bits(float32(math.Inf(1)))), most},
		{Float64(math.Float64bits(math.Inf(-1))), -most}, {Float64(1), 0}, {Float64(math.Float64bits(1 << 63)), most},
		{Decimal{Scale: 2, Value: 150037}, 1500}, {Decimal{Scale: 255, Value: 9}, 0}, {Decimal{Scale: 1, Value: 1<<32 - 15}, -1},
		{"1500", 1500}, {"+1500.99", 1500}, {"-2.5", -2}, {".5", 0}, {"5.", 5}, {"1.5E+3", 1500}, {"15e2", 1500}, {"150037e-2", 1500},
		{"99999999999999999999", most}, {"1e99999999999999999999", most}, {"1e-99999999999999999999", 0}, {"0e99999999999999999999", 0},
		{[]byte("12.5"), 12},
	} {
		if got, ok := Truncate(c.value); got != c.want || !ok {
			t.Errorf("Truncate(%#v) = %d, %v; want %d", c.value, got, ok, c.want)
		}
	}
	for _, v := range []any{
		nil, true, Timestamp(5), Array{int32(5)}, Table{}, Float64(math.Float64bits(math.NaN())), Float32(math.Float32bits(float32(math.NaN()))),
		"", ".", "-", "5s", "1a1", " 5", "1,5", "1.2.3", "--1", "1e", "e1", "1e1.5", "0x10", "NaN",
	} {
		if got, ok := Truncate(v); ok {
			t.Errorf("Truncate(%#v) = %d, want no number", v, got)
		}
	}
}

func TestTruncateAgreesWithFloats(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		f := rapid.OneOf(rapid.Float64(), rapid.Float64Range(-1e19, 1e19)).Draw(t, "f")
		want := int64(f)
		if math.Abs(f) >= 1<<63 {
			want = int64(math.Copysign(1, f)) * math.MaxInt64
		}
		for _, v := range []any{Float64(math.Float64bits(f)), strconv.FormatFloat(f, 'e', 80, 64), strconv.FormatFloat(f, 'f', 80, 64)} {
			if got, ok := Truncate(v); got != want || !ok {
				t.Fatalf("Truncate(%#v) = %d, %v; want %d", v, got, ok, want)
			}
		}
	})
}
