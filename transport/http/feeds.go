package http

import (
	"encoding/json"
	"fmt"
	"math"

	"strconv"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file serves /api/feeds. The state machine decides who may change a feed (see
// fsm/internal/feed). A feed shows nothing of its records, so it is as visible as a queue.

var feedActions = map[string]uint8{"pause": command.FeedPause, "resume": command.FeedResume, "skip": command.FeedSkip}

// shownFeed is a feed with the requesting user's access to it.
type shownFeed struct {
	fsm.FeedView
	mayChange bool
}

// listFeeds leaves out the partitions, which could make the list very large.
func listFeeds(r *request) (response, error) {
	vhosts := []string{r.vhost()}
	if r.vhost() == "" {
		vhosts = r.visibleVHosts()
	}
	var items []object
	for _, vhost := range vhosts {
		var shown []shownFeed
		who := r.principal(vhost).Parsed()
		r.view(func(s *fsm.State) {
			for _, view := range s.Feeds(vhost) {
				shown = append(shown, shownFeed{view, s.MayChangeFeed(who, view.Name)})
			}
		})
		for i := range shown {
			items = append(items, objectOf(r.feedOf(&shown[i])))
		}
	}
	return r.respondList(items)
}

func (r *request) findFeed() (f shownFeed, found bool) {
	name := r.pathArgs["feed"]
	r.view(func(s *fsm.State) {
		f.FeedView, found = s.Feed(r.vhost(), name)
		f.mayChange = s.MayChangeFeed(r.principal(r.vhost()), name)
	})
	return f, found
}

func getFeed(r *request) (response, error) {
	f, found := r.findFeed()
	if !found {
		return response{}, notFound()
	}
	feed := r.feedOf(&f)
	feed.Partitions = []schema.FeedPartition{}
	for _, p := range f.Partitions {
		feed.Partitions = append(feed.Partitions, schema.FeedPartition{
			Partition: int(p.Partition), Offset: p.Offset, EndOffset: p.End, Lag: p.End - p.Offset, FeedHold: feedHoldOf(p.Hold),
		})
	}
	return r.respondObject(objectOf(feed))
}

func (r *request) feedOf(f *shownFeed) schema.Feed {
	return schema.Feed{
		FeedSettings: feedSettingsOf(&f.FeedView), State: f.State(), FeedHold: feedHoldOf(f.Hold),
		Lag: f.Lag, Jobs: f.Jobs, Skipped: f.Skipped, Missed: f.Missed,
		PartitionCount: len(f.Partitions), CanChange: f.mayChange && r.hasVHostAccess(f.VHost),
	}
}

func feedHoldOf(hold fsm.FeedHold) schema.FeedHold {
	if hold.Cause == fsm.FeedRunning {
		return schema.FeedHold{}
	}
	return schema.FeedHold{Cause: hold.Cause.String(), Reason: &hold.Reason}
}

// feedSettings returns the fields that define a feed.
func feedSettings(f *fsm.FeedView) object { return objectOf(feedSettingsOf(f)) }

func feedSettingsOf(f *fsm.FeedView) schema.FeedSettings {
	s := schema.FeedSettings{
		Name: f.Name, VHost: f.VHost, User: f.Owner, Topic: f.Topic, From: feedStartText(f.FromMillis), Paused: f.Paused,
	}
	if f.Exchange == "" {
		s.Queue = &f.RoutingKey
		return s
	}
	s.FeedExchange = &schema.FeedExchange{
		Exchange: f.Exchange, RoutingKey: f.RoutingKey, RouteByKey: f.RouteByKey, SkipUnroutable: f.SkipUnroutable,
	}
	return s
}

func feedStartText(fromMillis int64) string {
	switch fromMillis {
	case 0:
		return "first"
	case command.FeedFromNext:
		return "next"
	}
	return time.UnixMilli(fromMillis).UTC().Format(time.RFC3339Nano)
}

func deleteFeed(r *request) (response, error) {
	return r.changeFeed(&command.ChangeFeed{Action: command.FeedDelete})
}

func postFeedAction(r *request) (response, error) {
	name, _ := r.fields["action"].(string)
	c := &command.ChangeFeed{Action: feedActions[name]}
	valid := c.Action != 0 && len(r.fields) == 1
	if c.Action == command.FeedSkip {
		partition, hasPartition := wholeNumber(r.fields["partition"], math.MaxUint16)
		offset, hasOffset := wholeNumber(r.fields["offset"], math.MaxInt64)
		c.Partition, c.Offset = uint16(partition), offset
		valid = hasPartition && hasOffset && len(r.fields) == 3
	}
	if !valid {
		return response{}, badRequest(`the body must be {"action": "pause"}, {"action": "resume"} or ` +
			`{"action": "skip", "partition": 0, "offset": 42}`)
	}
	return r.changeFeed(c)
}

// feedSkipQuery describes a request to skip a record for the audit log. It returns "" for any other
// action.
func feedSkipQuery(r *request) string {
	if r.fields["action"] != "skip" {
		return ""
	}
	partition, _ := wholeNumber(r.fields["partition"], math.MaxUint16)
	offset, _ := wholeNumber(r.fields["offset"], math.MaxInt64)
	return fmt.Sprintf("action=skip&partition=%d&offset=%d", partition, offset)
}

func wholeNumber(value any, most uint64) (n uint64, ok bool) {
	number, _ := value.(json.Number)
	n, err := strconv.ParseUint(number.String(), 10, 64)
	return n, err == nil && n <= most
}

func (r *request) changeFeed(c *command.ChangeFeed) (response, error) {
	if err := r.checkFeedLevel(); err != nil {
		return response{}, err
	}
	c.VHost, c.Name = r.vhost(), r.pathArgs["feed"]
	c.Actor, c.Scopes = r.identity.User, r.principal(c.VHost).Scopes
	err := r.operate([]string{c.VHost, c.Name}, func(ref command.Ref) command.Command {
		c.Ref = ref
		return c
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}

func (r *request) checkFeedLevel() error {
	var level uint32
	r.view(func(s *fsm.State) { level = s.FeatureLevel() })
	needed := command.KindPutFeed.Level()
	if level < needed {
		return &broker.Refusal{Code: fsm.NotYet, Text: feature.NotYet("a feed", needed, level)}
	}
	return nil
}
