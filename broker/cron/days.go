package cron

import (
	"slices"
	"strconv"
	"strings"
)

// This file reads the two day fields, on which the dialects of cron disagree. The library has
// already validated them.

// daySet has bit n set for day n of the month, or for the weekday n days after Sunday.
type daySet uint32

const (
	allMonthDays daySet = 1<<32 - 2
	allWeekdays  daySet = 1<<7 - 1
)

func (s daySet) has(day int) bool { return s&(1<<day) != 0 }

func (s daySet) list() (days []int) {
	for day := range 32 {
		if s.has(day) {
			days = append(days, day)
		}
	}
	return days
}

// monthDays is the content of a day-of-month field.
type monthDays struct {
	set daySet
	// relative holds the items whose date depends on the month, such as "L" and "15W".
	relative []string
	// text is the field, with a range in place of each wildcard.
	text string
}

func (m monthDays) isAll() bool { return m.set == allMonthDays }

// weekdays is the content of a day-of-week field.
type weekdays struct {
	set     daySet
	monthly []monthlyWeekday
}

func (w weekdays) isAll() bool { return w.set == allWeekdays }

func (w weekdays) equal(other weekdays) bool {
	return w.set == other.set && slices.Equal(w.monthly, other.monthly)
}

// monthlyWeekday is an item such as "mon#1" or "friL".
type monthlyWeekday struct {
	day  int
	week int // from 1 to 4, or lastWeek
}

const lastWeek = 0

// days is the set of days that the two day fields select. It is the union of some days of the month
// and some weekdays, and either part may be empty.
type days struct {
	ofMonth monthDays
	ofWeek  weekdays
}

func everyDay() days { return days{ofWeek: weekdays{set: allWeekdays}} }

func (d days) isEveryDay() bool { return d.ofMonth.isAll() || d.ofWeek.isAll() }

// daysInBoth returns the days that match both fields. It reports false if no expression has that
// meaning.
func daysInBoth(m monthDays, w weekdays) (both days, ok bool) {
	switch {
	case m.isAll():
		return days{ofWeek: w}, true
	case w.isAll():
		return days{ofMonth: m}, true
	case len(m.relative) > 0 || len(w.monthly) > 0:
		return days{}, false
	}
	// The Sunday among the days 8 to 14 is the second Sunday of the month.
	rest := m.set
	for week := 1; week <= 4; week++ {
		dates := allWeekdays << (7*week - 6)
		if rest&dates != dates {
			continue
		}
		rest &^= dates
		for _, day := range w.set.list() {
			both.ofWeek.monthly = append(both.ofWeek.monthly, monthlyWeekday{day, week})
		}
	}
	return both, rest == 0
}

func items(field string) []string {
	return strings.FieldsFunc(field, func(r rune) bool { return r == ',' })
}

func isWildcard(text string) bool { return text == "*" || text == "?" }

func hasWildcard(field string) bool { return slices.ContainsFunc(items(field), isWildcard) }

// withoutStepOfOne rewrites "*/1" as "*" in a day field. Vixie cron and Kubernetes treat the two
// alike, but the library counts the step as a restriction.
func withoutStepOfOne(field string) string {
	list := strings.Split(field, ",")
	for i, item := range list {
		values, stepText, _ := strings.Cut(item, "/")
		step, _ := strconv.Atoi(stepText)
		if isWildcard(values) && step == 1 {
			list[i] = values
		}
	}
	return strings.Join(list, ",")
}

// splitItem splits an item such as "1-5/2". It returns the highest value of the field as the end of
// an item such as "1/2".
func splitItem(item, lowest, highest string) (first, last string, step int) {
	values, stepText, hasStep := strings.Cut(item, "/")
	step, _ = strconv.Atoi(stepText)
	step = max(step, 1)
	first, last, isRange := strings.Cut(values, "-")
	switch {
	case isWildcard(values):
		return lowest, highest, step
	case isRange:
		return first, last, step
	case hasStep:
		return first, highest, step
	}
	return first, first, step
}

func readMonthDays(field string) (m monthDays) {
	list := items(field)
	for i, item := range list {
		if strings.ContainsAny(item, "LW") {
			m.relative = append(m.relative, item)
			continue
		}
		first, last, step := splitItem(item, "1", "31")
		from, _ := strconv.Atoi(first)
		to, _ := strconv.Atoi(last)
		for day := from; day <= to; day += step {
			m.set |= 1 << day
		}
		if isWildcard(item[:1]) {
			list[i] = "1-31" + item[1:]
		}
	}
	m.text = strings.Join(list, ",")
	return m
}

// numbering is the number that a dialect gives to Sunday.
type numbering int

const (
	cronNumbering   numbering = 0
	quartzNumbering numbering = 1
)

// day returns how many days after Sunday a number or a name is. It is -1 for Quartz's invalid 0.
func (n numbering) day(text string) int {
	number, err := strconv.Atoi(text)
	if err != nil {
		return weekdayNumber(text)
	}
	return number - int(n)
}

// readWeekdays reports false if the field is not valid in the given numbering.
func readWeekdays(field string, n numbering) (w weekdays, ok bool) {
	for _, item := range items(field) {
		if item[0] == 'L' { // Without a weekday, L is the last day of the week.
			item = "sat"
		}
		name, weekText, isNth := strings.Cut(item, "#")
		name, isLast := strings.CutSuffix(name, "L")
		first, last, step := splitItem(name, "sun", "sat")
		from, to := n.day(first), n.day(last)
		if from > 0 && strings.EqualFold(last, "sun") {
			to = 7
		}
		if from < 0 || to < from {
			return weekdays{}, false
		}
		if isNth || isLast {
			week, _ := strconv.Atoi(weekText)
			w.monthly = append(w.monthly, monthlyWeekday{from % 7, week})
			continue
		}
		for day := from; day <= to; day += step {
			w.set |= 1 << (day % 7)
		}
	}
	return w, true
}
