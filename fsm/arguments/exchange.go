package arguments

import "github.com/triagemq/triagemq/fsm/content"

// ParseExchangeDeduplication parses the deduplication arguments of an exchange. An exchange keeps
// no messages, so it requires x-cache-ttl.
func ParseExchangeDeduplication(t content.Table, label string) (_ Deduplication, fault string) {
	p := parser{table: t, label: label}
	d := p.deduplication()
	if d.On && d.SpanMillis == 0 {
		p.fail(argCacheTTL, "this argument is required for deduplication on an exchange")
	}
	return d, p.fault
}

// ParseAlternate returns the alternate exchange that the arguments of an exchange name, if any.
func ParseAlternate(t content.Table, label string) (name string, given bool, fault string) {
	v, given := t.Get(ArgAlternate)
	name, isText := v.(string)
	if given && !isText {
		return "", false, invalidNameType(v, ArgAlternate, label)
	}
	return name, given, ""
}
