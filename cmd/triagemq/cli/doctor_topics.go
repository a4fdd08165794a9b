package cli

import (
	"fmt"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/subscription"
)

// topicBinding is a binding in the management API, which may be the subscription of an SNS topic.
type topicBinding struct {
	Source, Destination string
	Arguments           map[string]any
}

// diagnoseSubscriptions reports the subscriptions of SNS topics whose filter policy is invalid. A
// failed request is no error, because only an earlier release can have stored such a policy, and
// the nodes log it too.
func (d *doctorRun) diagnoseSubscriptions() {
	var exchanges []struct{ VHost, Name, Type string }
	if d.Get(d.ctx, api.Path("exchanges")+"?columns=vhost,name,type", &exchanges) != nil {
		return
	}
	topics := map[string]map[string]bool{} // by virtual host
	for _, x := range exchanges {
		if x.Type != fsm.SNSExchangeType {
			continue
		}
		if topics[x.VHost] == nil {
			topics[x.VHost] = map[string]bool{}
		}
		topics[x.VHost][x.Name] = true
	}
	for _, vhost := range slices.Sorted(maps.Keys(topics)) {
		var bindings []topicBinding
		if d.Get(d.ctx, api.Path("bindings", vhost)+"?columns=source,destination,arguments", &bindings) != nil {
			continue
		}
		for _, b := range bindings {
			if topics[vhost][b.Source] {
				d.diagnoseSubscription(vhost, b)
			}
		}
	}
}

func (d *doctorRun) diagnoseSubscription(vhost string, b topicBinding) {
	attributes := map[string]string{}
	for name, value := range b.Arguments {
		attributes[name], _ = value.(string)
	}
	_, err := subscription.Filter(attributes)
	if err == nil {
		return
	}
	d.findings = append(d.findings, finding{
		Code: "invalid_filter", VHost: vhost, Queue: b.Destination,
		What: fmt.Sprintf("the subscription of queue %s to SNS topic %s has an invalid filter policy: %v",
			queueLabel(vhost, b.Destination), b.Source, err),
		Means: "the queue gets no messages from the topic; other subscribers are not affected",
		Do:    "correct the policy with SetSubscriptionAttributes, or delete the binding and create it again",
	})
}
