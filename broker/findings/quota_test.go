package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestQuotaFindingSaysHowMuchIsUsed(t *testing.T) {
	for want, use := range map[string]broker.QuotaUse{
		"uses 90% of its quota max-messages (90 of 100)":  {Used: 90, State: broker.QuotaWarning},
		"has reached its quota max-messages (100 of 100)": {Used: 100, State: broker.QuotaReached},
	} {
		use.Name, use.Limit = command.QuotaMessages, 100
		r := &round{now: testTime}
		examineQuota(r, &broker.VHostUsage{VHost: "/"}, use, new(trend))
		expectOne(t, r.finish(), want)
	}
}

// metadataOf returns a usage that has only one category.
func metadataOf(category string, bytes int64) (usage fsm.MetadataUsage) {
	for i := range usage {
		if fsm.MetadataCategory(i).String() == category {
			usage[i] = bytes
		}
	}
	return usage
}

func TestMetadataQuotaFindingSaysWhatTakesTheRoom(t *testing.T) {
	for category, texts := range map[string][]string{
		"bindings": {
			"quota_reached warning virtual host v has reached its quota max-metadata-bytes (8 MiB of 8 MiB); its bindings take 8 MiB",
			"new queues, bindings and other objects are refused", "delete the bindings",
		},
		"deduplication_ids": {"its deduplication IDs take 8 MiB", "use a shorter deduplication window", "with deduplication IDs or idempotency keys <nil>"},
	} {
		use := broker.QuotaUse{Name: command.QuotaMetadataBytes, Used: 8 << 20, Limit: 8 << 20, State: broker.QuotaReached}
		r := &round{now: testTime}
		examineQuota(r, &broker.VHostUsage{VHost: "v", Categories: metadataOf(category, use.Used)}, use, new(trend))
		expectOne(t, r.finish(), texts...)
	}
}

func TestEveryCategoryHasARemedy(t *testing.T) {
	for i := range len(fsm.MetadataUsage{}) {
		if name := fsm.MetadataCategory(i).String(); remedies[name].text == "" {
			t.Errorf("the category %s has no remedy", name)
		}
	}
	for name, limit := range fixedLimits {
		if remedies[limit.category].text == "" {
			t.Errorf("the limit %s has no remedy", name)
		}
	}
}

func TestMetadataQuotasShareTheMemoryWithMessages(t *testing.T) {
	facts := nodeFacts{details: []broker.NodeDetails{{Name: "n1", Running: true, MemLimit: 200 << 20}}}
	examine := func(metadataBytes, messages int64) *List {
		usage := broker.VHostUsage{Metadata: broker.QuotaUse{Limit: metadataBytes}, Messages: broker.QuotaUse{Limit: messages}}
		return examineNodesAt(testTime, facts, workSummary{usage: []broker.VHostUsage{usage, usage}})
	}
	expectOne(t, examine(100<<20, -1))
	expectOne(t, examine(50<<20, 512<<10))
	expectOne(t, examine(51<<20, 512<<10),
		"max-metadata-bytes quotas add up to 102 MiB, but node n1 has memory for about 100 MiB beside the max-messages quotas")
}

func TestMetadataQuotaDoesNotExplainAHeldFeed(t *testing.T) {
	for quota, want := range map[string]bool{command.QuotaMessages: true, command.QuotaMetadataBytes: false} {
		f := &Finding{Code: QuotaReached, Part: quota}
		if f.holdsBackPublishers() != want {
			t.Errorf("whether %s holds back publishers: got %t, want %t", quota, !want, want)
		}
	}
}

func TestQuotaFindingGivesAdviceThatWorksForCompactedTopics(t *testing.T) {
	for _, c := range []struct {
		name, policy   string
		inTopic        uint32 // of 8 messages
		wantsTombstone bool
	}{
		{"much is compacted", "compact", 3, true},
		{"little is compacted", "compact", 2, false},
		{"retention applies", "compact,delete", 3, false},
	} {
		inScene(t, func(s *scene) {
			s.addTopic("prices", "cleanup.policy", c.policy)
			s.addTopic("other")
			producer := &groupMember{scene: s}
			producer.write("prices", 1, c.inTopic)
			producer.write("other", 0, 8-c.inTopic)
			s.setQuota("/", command.QuotaMessages, 8)
			s.expectAfter(time.Minute, "/", "quota_reached")
			text := textAbout(s.monitor.Work(), "/", true)
			for _, advice := range []string{"compacted topics hold 3", "write tombstones"} {
				if strings.Contains(text, advice) != c.wantsTombstone {
					s.Errorf("%s: whether the finding has %q should be %t:\n%s", c.name, advice, c.wantsTombstone, text)
				}
			}
		})
	}
}

func TestCompactedTopicsExplainOnlyStorageQuotas(t *testing.T) {
	use := broker.QuotaUse{Name: command.QuotaPublishRate, Used: 10, Limit: 10, State: broker.QuotaReached}
	f := examineQuota(&round{now: testTime}, &broker.VHostUsage{VHost: "/"}, use, new(trend))
	blameCompacted(f, fsm.Usage{Messages: 10, Bytes: 1000})
	if summary := f.Describe(true).Summary; strings.Contains(summary, "compacted") {
		t.Errorf("the finding about the rate blames compacted topics: %s", summary)
	}
}
