package cron

import (
	"math/rand/v2"
	"strconv"
	"strings"
)

// grammar generates expressions in the syntax of Kubernetes, of Vixie cron and of Quartz. A few of
// them are invalid in all three.
type grammar struct{ *rand.Rand }

// fieldSyntax describes the values of a field.
type fieldSyntax struct {
	lowest, highest int
	names           []string // from the lowest value on
	isDay           bool
}

var (
	minuteSyntax     = fieldSyntax{highest: 59}
	hourSyntax       = fieldSyntax{highest: 23}
	dayOfMonthSyntax = fieldSyntax{lowest: 1, highest: 31, isDay: true}
	monthSyntax      = fieldSyntax{
		lowest: 1, highest: 12, names: strings.Fields("jan FEB mar apr May jun jul aug sep oct nov dec"),
	}
	dayOfWeekSyntax = fieldSyntax{highest: 7, names: strings.Fields("sun MON tue Wed thu fri sat sun"), isDay: true}
)

func (g grammar) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g grammar) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g grammar) expression() string {
	if g.oneIn(40) {
		return g.pick("@hourly", "@daily", "@midnight", "@weekly", "@monthly", "@yearly", "@annually", "@Daily",
			"@reboot", "@every 90s", "@every 1h30m", "@every 1.5s", "@every 9000h", "TZ=UTC 0 0 * * *",
			"0 0 9 ? * 2", "0 0 30 2 *", "0 0 30 2 */1", "0 0 31 4,6 ?")
	}
	month := "*"
	if g.oneIn(3) {
		month = g.field(monthSyntax)
	}
	fields := []string{g.field(minuteSyntax), g.field(hourSyntax), g.dayOfMonth(), month, g.dayOfWeek()}
	return strings.Join(fields, " ")
}

func (g grammar) dayOfMonth() string {
	switch g.IntN(12) {
	case 0:
		return g.pick("L", "LW", "L-3", "15W", "1,L")
	case 1:
		return g.pick("1-7", "8-14", "15-28", "1-31", "1/1", "30", "31")
	case 2:
		return "?"
	}
	return g.field(dayOfMonthSyntax)
}

func (g grammar) dayOfWeek() string {
	switch g.IntN(12) {
	case 0, 1:
		return g.value(dayOfWeekSyntax, g.IntN(8)) + g.pick("L", "#1", "#2", "#3", "#4", "#5", "L,1")
	case 2:
		return g.pick("*/7", "0-6", "1-7", "0/1", "L")
	}
	return g.field(dayOfWeekSyntax)
}

func (g grammar) field(s fieldSyntax) string {
	text := g.item(s)
	for g.oneIn(5) {
		text += "," + g.item(s)
	}
	return text
}

func (g grammar) item(s fieldSyntax) string {
	values := s.highest - s.lowest + 1
	first, last := s.lowest+g.IntN(values), s.lowest+g.IntN(values)
	if first > last && !g.oneIn(20) {
		first, last = last, first
	}
	step := "/" + g.pick("1", "1", "2", "3", strconv.Itoa(g.IntN(values+2)))
	wildcard := "*"
	if s.isDay && g.oneIn(4) || g.oneIn(100) {
		wildcard = "?"
	}
	single := g.value(s, first)
	span := single + "-" + g.value(s, last)
	return g.pick(wildcard, wildcard+step, single, single, single+step, span, span+step)
}

func (g grammar) value(s fieldSyntax, n int) string {
	if s.names != nil && g.oneIn(3) {
		return s.names[n-s.lowest]
	}
	return strconv.Itoa(n)
}
