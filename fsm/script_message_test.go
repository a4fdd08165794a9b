package fsm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file prints the messages and the keys of a queue for scripts.

// messagesByID returns the messages of a queue or a delayed exchange in order of arrival, with
// copies of their contents. The order of browsing is not part of a feature level.
func messagesByID(s *State, queue string) (all []MessageView) {
	for at, ok := (MessagePosition{}), true; ok && !at.AtEnd(); {
		at, ok = s.WalkMessages(ObjectName{VHost: "/", Name: queue}, at, many, func(m *MessageView) bool {
			v := *m
			v.Properties, v.Body = slices.Clone(m.Properties), slices.Clone(m.Body)
			v.Exchange, v.RoutingKey = slices.Clone(m.Exchange), slices.Clone(m.RoutingKey)
			all = append(all, v)
			return true
		})
	}
	slices.SortFunc(all, func(a, b MessageView) int {
		return cmp.Or(cmp.Compare(a.ID.Index, b.ID.Index), cmp.Compare(a.ID.Ordinal, b.ID.Ordinal))
	})
	return all
}

func showMessages(text *strings.Builder, s *State, queue string) {
	for _, m := range messagesByID(s, queue) {
		switch {
		case m.Held:
			text.WriteString("unacked")
		case m.Delayed:
			text.WriteString("due=" + scriptTime(m.Delay.DueMillis))
		default:
			text.WriteString("ready")
		}
		text.WriteString(flagNames("expires="+scriptTime(m.ExpiresMillis), m.ExpiresMillis != 0))
		e := Effect{Exchange: m.Exchange, RoutingKey: m.RoutingKey, Properties: m.Properties, Body: m.Body}
		text.WriteString(describeContent(&e) + "\n")
	}
}

func showKeys(text *strings.Builder, s *State, queue string) {
	name := ObjectName{VHost: "/", Name: queue}
	census := KeyCensus{Queue: name, Limit: many}
	for done := false; !done; {
		done = s.CountKeys(&census)
	}
	var keys []KeyView
	for _, id := range census.Busiest() {
		if key, ok := s.Key(name, id); ok {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b KeyView) int { return bytes.Compare(a.Text, b.Text) })
	for _, key := range keys {
		fmt.Fprintf(text, "%q ready=%d unacked=%d retrying=%d%s\n", key.Text, key.Ready, key.Unacked, key.Retrying,
			flagNames("waits="+string(key.WaitingFor), key.WaitingFor != WaitsForNothing))
	}
	if s.KeyTotals(name).Reindexing {
		text.WriteString("reindexing\n")
	}
}

// showDrops prints how many messages were dead-lettered and dropped, by reason.
func showDrops(text *strings.Builder, s *State) {
	deadLettered := s.DeadLettered()
	for _, reason := range slices.Sorted(maps.Keys(deadLettered)) {
		fmt.Fprintf(text, "dead-lettered %s=%d\n", reason, deadLettered[reason])
	}
	for reason, count := range s.removals {
		if label := removalReason(reason).dropLabel(); label != "" && count > 0 {
			fmt.Fprintf(text, "dropped %s=%d\n", label, count)
		}
	}
}

// scriptTime formats a time as the seconds since the start of the script.
func scriptTime(millis int64) string {
	return fmt.Sprintf("%+.3fs", float64(millis-scriptStartMillis)/1000)
}
