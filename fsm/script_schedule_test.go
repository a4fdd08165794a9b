package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// This file defines the script commands for schedules. Times are milliseconds since the start of
// the script. A fire without due= only stores the time of the first run.
//
//	put-schedule AT NAME cron=TEXT [exchange=X] key=K body=B [late=MILLIS] [user=U] ...
//	run-schedule AT NAME, pause-schedule AT NAME [resume], delete-schedule AT NAME
//	fire AT NAME [due=TIME] next=TIME [missed=N]
//
// With scopes=TEXT, the user acts through a token. owner=U saves a schedule for another user.

func (c *scriptCluster) scheduleCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	built := c.scheduleCommandOfStoredUser(l, ref, name)
	if built == nil {
		return nil
	}
	return command.WithScopes(built, l.text("scopes", ""))
}

func (c *scriptCluster) scheduleCommandOfStoredUser(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "put-schedule":
		user, p := l.text("user", ""), l.properties()
		definition := command.ScheduleDefinition{
			Cron: l.text("cron", ""), Zone: l.text("zone", ""), LateLimitMillis: l.integer("late"),
			Exchange: l.text("exchange", ""), RoutingKey: l.text("key", ""),
			Properties: p.Append(nil), Body: l.padded(l.text("body", "")),
		}
		return &command.PutSchedule{
			Ref: ref, VHost: "/", Name: name, Actor: user, Owner: l.text("owner", user), ScheduleDefinition: definition,
		}
	case "run-schedule":
		return &command.RunSchedule{Ref: ref, VHost: "/", Name: name, Actor: l.text("user", "")}
	case "pause-schedule":
		return &command.PauseSchedule{
			Ref: ref, VHost: "/", Name: name, Actor: l.text("user", ""), Resume: l.has("resume"),
		}
	case "delete-schedule":
		return &command.DeleteSchedule{Ref: ref, VHost: "/", Name: name, Actor: l.text("user", "")}
	case "fire":
		stored, _ := c.first().Schedule("/", name)
		fire := &command.FireSchedule{
			Ref: ref, VHost: "/", Name: name, Version: stored.Version, StoredMillis: stored.NextMillis,
			NextMillis: scriptStartMillis + l.integer("next"), Missed: uint32(l.number("missed", 0)),
		}
		if due := l.integer("due"); due != 0 {
			fire.DueMillis = scriptStartMillis + due
		}
		return fire
	}
	return nil
}

func showSchedules(text *strings.Builder, s *State) {
	for _, sc := range s.Schedules("/") {
		flags := flagNames("next="+scriptTime(sc.NextMillis), sc.NextMillis != 0, "paused", sc.Paused,
			"reason: "+sc.Last.Reason, sc.Last.Reason != "")
		fmt.Fprintf(text, "%s runs=%d failed=%d missed=%d last=%s%s\n",
			sc.Name, sc.Runs, sc.Failed, sc.Missed, sc.Last.Outcome, flags)
	}
}
