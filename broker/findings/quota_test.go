package findings

import (
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestQuotaFindingSaysHowMuchIsUsed(t *testing.T) {
	for want, use := range map[string]broker.QuotaUse{
		"uses 90% of its quota max-messages (90 of 100)":  {Used: 90, State: broker.QuotaWarning},
		"has reached its quota max-messages (100 of 100)": {Used: 100, State: broker.QuotaReached},
	} {
		use.Name, use.Limit = command.QuotaMessages, 100
		r := &round{now: testTime}
		examineQuota(r, Object{KindVHost, "/", "/"}, use, new(trend))
		expectOne(t, r.finish(), want)
	}
}
