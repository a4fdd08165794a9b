package history

import "math"

// fastDecoder decodes the common lines that Recorder writes. It rejects anything unusual, such as
// escapes and faults, and the caller then falls back to encoding/json.
//
// With encoding/json alone, "triagemq-chaos judge" takes four times the CPU time: 8 s instead of
// 2 s for each million events. A long run records tens of millions.
type fastDecoder struct {
	rest        []byte
	unsupported bool              // the line needs encoding/json
	interned    map[string]string // frequently repeated strings
}

// event decodes a line into e and reports whether it succeeded. If not, e is undefined.
func (d *fastDecoder) event(line []byte, e *Event) bool {
	d.rest, d.unsupported = line, false
	*e = Event{}
	d.object(func(key string) {
		switch key {
		case "index":
			e.Index = d.number(math.MaxUint64)
		case "time":
			e.Time = int64(d.number(math.MaxInt64))
		case "process":
			e.Process = int(d.number(math.MaxInt32))
		case "type":
			e.Type = Type(d.name())
		case "f":
			e.F = d.name()
		case "workload":
			e.Workload = d.name()
		case "node":
			e.Node = d.name()
		case "error":
			e.Error = string(d.text())
		case "value":
			d.value(&e.Value)
		default:
			d.unsupported = true
		}
	})
	return !d.unsupported && len(d.rest) == 0
}

func (d *fastDecoder) value(v *Value) {
	d.object(func(key string) {
		switch key {
		case "id":
			v.ID = d.number(math.MaxUint64)
		case "producer":
			v.Producer = int(d.number(math.MaxInt32))
		case "queue":
			v.Queue = d.name()
		case "priority":
			v.Priority = uint8(d.number(math.MaxUint8))
		case "delay_ms":
			v.DelayMillis = int64(d.number(math.MaxInt64))
		case "expiry_ms":
			v.ExpiryMillis = int64(d.number(math.MaxInt64))
		case "lease_ms":
			v.LeaseMillis = int64(d.number(math.MaxInt64))
		case "redelivered":
			v.Redelivered = d.boolean()
		case "token":
			v.Token = int64(d.number(math.MaxInt64))
		case "reason":
			v.Reason = d.name()
		case "key":
			v.Key = d.name()
		case "ordered_key":
			v.OrderedKey = d.name()
		case "revision":
			v.Revision = int(d.number(math.MaxInt32))
		case "retrying":
			v.Retrying = d.boolean()
		case "offset":
			v.Offset = d.number(math.MaxUint64)
		case "start":
			v.Start = d.name()
		case "consumer":
			v.Consumer = d.name()
		case "transaction":
			v.Transaction = d.number(math.MaxUint64)
		case "source":
			v.Source = d.number(math.MaxUint64)
		case "tombstone":
			v.Tombstone = d.boolean()
		case "batch":
			v.Batch = d.number(math.MaxUint64)
		case "text":
			v.Text = string(d.text())
		case "failed":
			v.Failed = d.boolean()
		case "present":
			v.Present = d.boolean()
		case "count":
			v.Count = int64(d.number(math.MaxInt64))
		case "digest":
			v.Digest = string(d.text())
		case "phase":
			v.Phase = d.name()
		default:
			d.unsupported = true
		}
	})
}

// object decodes a JSON object. It calls field to decode the value of each key.
func (d *fastDecoder) object(field func(key string)) {
	d.expect('{')
	for first := true; !d.unsupported && (len(d.rest) == 0 || d.rest[0] != '}'); first = false {
		if !first {
			d.expect(',')
		}
		key := d.name()
		d.expect(':')
		if !d.unsupported {
			field(key)
		}
	}
	d.expect('}')
}

func (d *fastDecoder) expect(c byte) {
	if len(d.rest) == 0 || d.rest[0] != c {
		d.unsupported = true
		return
	}
	d.rest = d.rest[1:]
}

// text decodes a string of printable ASCII characters without escapes.
func (d *fastDecoder) text() []byte {
	d.expect('"')
	for i, c := range d.rest {
		switch {
		case c == '"':
			text := d.rest[:i]
			d.rest = d.rest[i+1:]
			return text
		case c < ' ' || c > '~' || c == '\\':
			d.unsupported = true
			return nil
		}
	}
	d.unsupported = true
	return nil
}

// name decodes and interns a string that has few distinct values.
func (d *fastDecoder) name() string {
	text := d.text()
	if known, ok := d.interned[string(text)]; ok { // This lookup does not allocate.
		return known
	}
	if d.interned == nil {
		d.interned = map[string]string{}
	}
	known := string(text)
	d.interned[known] = known
	return known
}

func (d *fastDecoder) boolean() bool {
	for _, c := range []byte("true") { // Recorder omits false values.
		d.expect(c)
	}
	return true
}

// number decodes an unsigned integer of at most limit.
func (d *fastDecoder) number(limit uint64) (n uint64) {
	digits := 0
	for ; digits < len(d.rest) && '0' <= d.rest[digits] && d.rest[digits] <= '9'; digits++ {
		n = n*10 + uint64(d.rest[digits]-'0')
	}
	// Up to 19 digits cannot overflow a uint64.
	if digits == 0 || digits > 19 || digits > 1 && d.rest[0] == '0' || n > limit {
		d.unsupported = true
	}
	d.rest = d.rest[digits:]
	return n
}
