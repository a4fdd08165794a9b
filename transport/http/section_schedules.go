package http

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// schedulesSection is the key of the schedules in a definitions file. RabbitMQ ignores it.
const schedulesSection = "schedules"

func exportSchedules(e *exporter) (items []object) {
	var views []fsm.ScheduleView
	e.view(func(s *fsm.State) {
		for _, name := range s.VHostNames() {
			if e.vhost == "" || name == e.vhost {
				views = append(views, s.Schedules(name)...)
			}
		}
	})
	for i := range views {
		items = append(items, scheduleSettings(&views[i]))
	}
	return items
}

// importSchedule saves one entry of a definitions file. Unlike in other sections, an unknown key is
// an error, because a schedule with a misspelled zone would run at the wrong time.
//
// A schedule whose owner or target is missing is saved with a warning. An export can contain such
// a schedule, and refusing it would keep a node that loads the file from starting. The same
// goes for a cron expression that a PUT request would refuse as ambiguous.
func (in *importer) importSchedule(name string, item fields) (err error) {
	c := &command.PutSchedule{}
	if c.VHost, err = in.vhostOf(item); err != nil {
		return err
	}
	if c.Name, err = item.shortString("name"); err != nil {
		return err
	}
	plan, err := in.parseSchedule(c, item)
	if err != nil {
		return err
	}
	if c.Owner == Loader {
		return badRequest(`a schedule in a file that a node loads needs the field "user", which names the user whose permissions its runs have`)
	}
	refusal := in.scheduleRefusal(c)
	c.Imported = true
	if err := in.submitSchedule(c); err != nil {
		return err
	}
	imported := "was imported"
	if in.plan != nil {
		imported = "would be imported"
	}
	switch {
	case refusal != nil:
		in.report.warn("the %s %s, but its runs will fail: %s", name, imported, refusal.Text)
	case c.Exchange == "" && !in.exists(resource{vhost: c.VHost, name: c.RoutingKey}):
		in.report.warn("the %s %s, but its runs will fail until queue '%s' is created", name, imported, c.RoutingKey)
	case !c.Pause:
		in.view(func(s *fsm.State) {
			if outcome, reason := s.PredictRun(c.VHost, c.Name); outcome.Failed() {
				in.report.warn("the %s %s, but its runs will fail: %s", name, imported, reason)
			}
		})
	}
	for _, w := range plan.Warnings() {
		in.report.warn("the %s %s, but check its cron expression: %s", name, imported, w)
	}
	return nil
}

func scheduleSettings(sc *fsm.ScheduleView) object {
	return append(objectOf(scheduleSettingsOf(sc)), objectOf(scheduleMessageOf(&sc.ScheduleDefinition))...)
}

func storedSchedule(s *fsm.State, vhost string, item fields) object {
	return settingsOf(scheduleSettings)(s.Schedule(vhost, item.textOrEmpty("name")))
}

func scheduleNeeds(c *checkNeeds, vhost string, item fields) {
	c.scope.AddQueue(item.textOrEmpty("routing_key"))
	if item.textOrEmpty("exchange") != "" {
		c.scope.AddVHost(vhost) // Its runs may be routed to any queue.
	}
}
