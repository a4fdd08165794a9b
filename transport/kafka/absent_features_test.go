package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestToolsLearnThatAFeatureIsOffOrUnused(t *testing.T) {
	c := start(t).dial()
	described := ask[*kmsg.DescribeACLsResponse](c, 3, kmsg.NewPtrDescribeACLsRequest())
	wantCode(t, "DescribeAcls", described.ErrorCode, kerr.SecurityDisabled)
	create := &kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 2)}
	wantCode(t, "CreateAcls", ask[*kmsg.CreateACLsResponse](c, 3, create).Results[1].ErrorCode, kerr.SecurityDisabled)
	remove := &kmsg.DeleteACLsRequest{Filters: make([]kmsg.DeleteACLsRequestFilter, 2)}
	wantCode(t, "DeleteAcls", ask[*kmsg.DeleteACLsResponse](c, 3, remove).Results[1].ErrorCode, kerr.SecurityDisabled)
	tokens := ask[*kmsg.DescribeDelegationTokenResponse](c, 3, kmsg.NewPtrDescribeDelegationTokenRequest())
	wantCode(t, "DescribeDelegationToken", tokens.ErrorCode, kerr.DelegationTokenAuthDisabled)

	moves := ask[*kmsg.ListPartitionReassignmentsResponse](c, 0, kmsg.NewPtrListPartitionReassignmentsRequest())
	wantCode(t, "ListPartitionReassignments", moves.ErrorCode, nil)
	quotas := ask[*kmsg.DescribeClientQuotasResponse](c, 1, kmsg.NewPtrDescribeClientQuotasRequest())
	wantCode(t, "DescribeClientQuotas", quotas.ErrorCode, nil)
	if quotas.Entries == nil {
		t.Error("the quotas are null, want an empty list")
	}
}
