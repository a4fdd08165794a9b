package subscription

import (
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

func TestManyNestedKeysNeedLevel5(t *testing.T) {
	arguments := content.Table{
		{Name: fsm.SubscriptionScope, Value: "MessageBody"},
		{Name: fsm.SubscriptionFilter, Value: `{"order":{"a":[1],"b":[1],"c":[1],"d":[1],"e":[1],"f":[1]}}`},
	}
	bind := &command.Bind{Source: "t", Arguments: arguments.Append(nil)}
	isTopic := func() bool { return true }
	if CheckBinding(bind, feature.Level4, isTopic) == nil {
		t.Error("the policy was accepted at level 4")
	}
	if err := CheckBinding(bind, feature.Level5, isTopic); err != nil {
		t.Errorf("the policy was refused at level 5: %v", err)
	}
}

func TestPolicyWithFewKeysIsAcceptedAtLevel4(t *testing.T) {
	if _, err := FilterToStore(map[string]string{fsm.SubscriptionFilter: `{"a":[1]}`}, feature.Level4); err != nil {
		t.Errorf("the policy was refused: %v", err)
	}
}
