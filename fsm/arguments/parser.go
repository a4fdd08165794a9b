package arguments

import (
	"fmt"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// parser reads arguments and keeps the first fault.
type parser struct {
	table content.Table
	label string
	fault string
}

func (p *parser) fail(name, reason string) {
	p.setFault(Invalid(name, p.label, reason))
}

func (p *parser) setFault(fault string) {
	if p.fault == "" {
		p.fault = fault
	}
}

func (p *parser) text(name string) (value string, ok bool) {
	v, ok := p.table.Get(name)
	if !ok {
		return "", false
	}
	value, isText := v.(string)
	switch {
	// RabbitMQ has a separate error text for exchange names.
	case !isText && name == argDeadExchange:
		p.setFault(invalidNameType(v, name, p.label))
	case !isText:
		p.fail(name, "{unacceptable_type,"+content.TypeName(v)+"}")
	case len(value) > command.ShortStringBytesMax:
		p.fail(name, fmt.Sprintf("the string is %d bytes long, but the limit is %d",
			len(value), command.ShortStringBytesMax))
	}
	return value, true
}

// choice returns the index of an argument's value in allowed, or 0 if the argument is absent.
func (p *parser) choice(name string, allowed []string) int {
	value, ok := p.text(name)
	if !ok {
		return 0
	}
	i := slices.Index(allowed, value)
	if i < 0 {
		p.fail(name, invalidChoiceText(name, value, allowed))
		return 0
	}
	return i
}

func invalidChoiceText(name, value string, allowed []string) string {
	switch name { // RabbitMQ's error texts
	case argOverflow:
		return "invalid_overflow"
	case argDeadStrategy:
		return "invalid_dlx_strategy"
	case argQueueMode:
		return fmt.Sprintf(`"unsupported queue mode '%s'"`, value)
	}
	return fmt.Sprintf("'%s' is not one of %s", value, strings.Join(allowed, ", "))
}

func (p *parser) flag(name string) bool {
	v, ok := p.table.Get(name)
	value, isFlag := v.(bool)
	if ok && !isFlag {
		p.fail(name, "{unacceptable_type,"+content.TypeName(v)+"}")
	}
	return value
}

func (p *parser) integer(name string, low, high, absent int64) int64 {
	v, ok := p.table.Get(name)
	if !ok {
		return absent
	}
	n, isInteger := content.Integer(v)
	if !isInteger {
		p.fail(name, `"expected integer, got `+content.TypeName(v)+`"`)
		return absent
	}
	switch {
	case n == 0 && low == 1:
		p.fail(name, "{value_zero,0}")
	case n < low:
		p.fail(name, fmt.Sprintf("{value_negative,%d}", n))
	case n > high:
		p.fail(name, fmt.Sprintf("{%s,%d}", tooLargeTerm(name), n))
	default:
		return n
	}
	return absent
}

// tooLargeTerm returns RabbitMQ's error term for an integer argument that is too large.
func tooLargeTerm(name string) string {
	if name == ArgMaxPriority {
		return "max_value_exceeded"
	}
	return "value_too_large"
}

// refuseMisspelled refuses an argument whose name is almost one of the known names. Other unknown
// arguments are allowed, as in RabbitMQ.
func (p *parser) refuseMisspelled(known ...string) {
	for _, f := range p.table {
		for _, name := range known {
			if f.Name != name && Resembles(f.Name, name) {
				p.setFault(misspelled(f.Name, name, p.label))
			}
		}
	}
}
