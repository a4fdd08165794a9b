package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Tools ask about these features even if they do not need them, and some stop if an API is missing.
// The answers are those of a Kafka cluster in which the feature is off or unused.

// errNoACLs has the only code after which MirrorMaker 2 continues without ACLs.
var errNoACLs = fail(kerr.SecurityDisabled, "TriageMQ has no ACLs; the permissions of the virtual host apply instead")

func describeACLs(*call, *kmsg.DescribeACLsRequest) (*kmsg.DescribeACLsResponse, error) {
	response := kmsg.NewPtrDescribeACLsResponse()
	response.ErrorCode, response.ErrorMessage = topicError(errNoACLs)
	return response, nil
}

func createACLs(_ *call, request *kmsg.CreateACLsRequest) (*kmsg.CreateACLsResponse, error) {
	response := kmsg.NewPtrCreateACLsResponse()
	code, message := topicError(errNoACLs)
	for range request.Creations {
		response.Results = append(response.Results, kmsg.CreateACLsResponseResult{ErrorCode: code, ErrorMessage: message})
	}
	return response, nil
}

func deleteACLs(_ *call, request *kmsg.DeleteACLsRequest) (*kmsg.DeleteACLsResponse, error) {
	response := kmsg.NewPtrDeleteACLsResponse()
	code, message := topicError(errNoACLs)
	for range request.Filters {
		response.Results = append(response.Results, kmsg.DeleteACLsResponseResult{ErrorCode: code, ErrorMessage: message})
	}
	return response, nil
}

// listPartitionReassignments lists nothing, because every node has every partition.
func listPartitionReassignments(
	*call, *kmsg.ListPartitionReassignmentsRequest,
) (*kmsg.ListPartitionReassignmentsResponse, error) {
	return kmsg.NewPtrListPartitionReassignmentsResponse(), nil
}

// describeClientQuotas lists nothing, because quotas belong to virtual hosts and not to clients.
func describeClientQuotas(*call, *kmsg.DescribeClientQuotasRequest) (*kmsg.DescribeClientQuotasResponse, error) {
	response := kmsg.NewPtrDescribeClientQuotasResponse()
	response.Entries = []kmsg.DescribeClientQuotasResponseEntry{} // The Java client cannot read null.
	return response, nil
}

func describeDelegationToken(
	*call, *kmsg.DescribeDelegationTokenRequest,
) (*kmsg.DescribeDelegationTokenResponse, error) {
	response := kmsg.NewPtrDescribeDelegationTokenResponse()
	response.ErrorCode = kerr.DelegationTokenAuthDisabled.Code
	return response, nil
}
