package cron

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// This file writes a set of days as cron fields and in words.

// fields returns day fields that cause no warning. They have weekday names instead of numbers, and
// a wildcard only as a whole field.
func (d days) fields() (ofMonth, ofWeek string) {
	if d.isEveryDay() {
		return "*", "*"
	}
	short := func(day int) string { return strings.ToLower(weekdayName(day)[:3]) }
	list := d.ofWeek.set.ranges(short, "-")
	for _, m := range d.ofWeek.monthly {
		if m.week == lastWeek {
			list = append(list, short(m.day)+"L")
		} else {
			list = append(list, short(m.day)+"#"+strconv.Itoa(m.week))
		}
	}
	switch {
	case len(list) == 0:
		return d.ofMonth.text, "*"
	case d.ofMonth.text == "":
		return "*", strings.Join(list, ",")
	}
	return d.ofMonth.text, strings.Join(list, ",")
}

// String returns words that can follow "runs", such as "on the last Friday of the month".
func (d days) String() string {
	if d.isEveryDay() {
		return "every day"
	}
	var inMonth, parts []string
	if d.ofMonth.set != 0 {
		inMonth = append(inMonth, describeDates(d.ofMonth.set))
	}
	for _, item := range d.ofMonth.relative {
		inMonth = append(inMonth, describeRelativeDate(item))
	}
	for _, m := range d.ofWeek.monthly {
		ordinal := [...]string{lastWeek: "last", "first", "second", "third", "fourth"}[m.week]
		inMonth = append(inMonth, "the "+ordinal+" "+weekdayName(m.day))
	}
	if len(inMonth) > 0 {
		parts = append(parts, "on "+joinWords(inMonth)+" of the month")
	}
	if d.ofWeek.set != 0 {
		parts = append(parts, "every "+joinWords(d.ofWeek.set.ranges(weekdayName, " to ")))
	}
	return strings.Join(parts, " and also ")
}

func describeDates(set daySet) string {
	const listedMax = 5
	dates := set.list()
	if len(dates) == 1 {
		return fmt.Sprintf("day %d", dates[0])
	}
	step := dates[1] - dates[0]
	isRegular := true
	for i, date := range dates {
		isRegular = isRegular && date == dates[0]+i*step
	}
	if isRegular && step > 1 && len(dates) > listedMax {
		return fmt.Sprintf("days %d, %d, %d and so on to %d", dates[0], dates[1], dates[2], dates[len(dates)-1])
	}
	return "days " + joinWords(set.ranges(strconv.Itoa, " to "))
}

func describeRelativeDate(item string) string {
	switch {
	case item == "L":
		return "the last day"
	case item == "LW":
		return "the last working day"
	case item[0] == 'L':
		return "the last day but " + strings.TrimPrefix(item, "L-")
	}
	return "the working day nearest to day " + strings.TrimSuffix(item, "W")
}

// ranges lists the days by name, and joins three or more consecutive days into a range.
func (s daySet) ranges(name func(day int) string, separator string) (list []string) {
	for first := 0; first < 32; first++ {
		if !s.has(first) {
			continue
		}
		last := first
		for s.has(last + 1) {
			last++
		}
		if last-first < 2 {
			list = append(list, name(first))
			continue
		}
		list = append(list, name(first)+separator+name(last))
		first = last
	}
	return list
}

func weekdayName(day int) string { return time.Weekday(day).String() }

func joinWords(words []string) string {
	last := len(words) - 1
	if last == 0 {
		return words[0]
	}
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
