package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/group"
)

// These are the types of keys in FindCoordinator.
const (
	coordinatorForGroup       = 0
	coordinatorForTransaction = 1
)

// findCoordinator names the node to which a client should send the requests for a group or for a
// transactional ID.
func findCoordinator(c *call, request *kmsg.FindCoordinatorRequest) (*kmsg.FindCoordinatorResponse, error) {
	const firstWithKeys = 4
	response, brokers := kmsg.NewPtrFindCoordinatorResponse(), c.brokers()
	code, message := groupError(c.checkCoordinatorType(request.CoordinatorType))
	find := func(key string) brokerNode {
		if code != 0 {
			return brokerNode{id: -1, port: -1}
		}
		return brokers.coordinatorOf(key)
	}
	if c.version < firstWithKeys {
		node := find(request.CoordinatorKey)
		response.ErrorCode, response.ErrorMessage = code, message
		response.NodeID, response.Host, response.Port = node.id, node.host, node.port
		return response, nil
	}
	for _, key := range distinct(request.CoordinatorKeys) {
		node := find(key)
		response.Coordinators = append(response.Coordinators, kmsg.FindCoordinatorResponseCoordinator{
			Key: key, NodeID: node.id, Host: node.host, Port: node.port, ErrorCode: code, ErrorMessage: message,
		})
	}
	return response, nil
}

func (c *call) checkCoordinatorType(keyType int8) error {
	switch {
	case keyType == coordinatorForTransaction:
		return c.checkTransactionCoordinator()
	case keyType != coordinatorForGroup:
		return fail(kerr.InvalidRequest, "TriageMQ supports only consumer groups with the classic protocol")
	}
	return c.checkGroupsAvailable()
}

// checkGroupsAvailable returns an error that clients retry while the feature level is too low.
func (c *call) checkGroupsAvailable() error {
	if level := c.node.FeatureLevel(); level < feature.Level5 {
		return fail(kerr.CoordinatorNotAvailable, "%s", feature.NotYet("a consumer group", feature.Level5, level))
	}
	return nil
}

// groupBarrier is barrier for a request that reads groups. It returns a Kafka code.
func (c *call) groupBarrier() group.Code {
	err := c.checkGroupsAvailable()
	if err == nil {
		err = c.barrier()
	}
	return groupCodeOf(err)
}

func groupCodeOf(err error) group.Code {
	code, _ := groupError(err)
	return group.Code(code)
}

// groupUnavailable makes a client find the coordinator again and repeat its request.
var groupUnavailable = group.Code(kerr.CoordinatorNotAvailable.Code)

// doForGroup runs a command about a group, unless check is not OK. Any failure becomes the reply's
// code.
func (c *call) doForGroup(check group.Code, build broker.BuildRequest) fsm.GroupReply {
	if check == group.OK {
		reply, err := c.do(build)
		if err == nil {
			return *reply.Group
		}
		check = groupCodeOf(err)
	}
	return fsm.GroupReply{Admission: group.Admission{Code: check}}
}

// allFitCommand reports whether all texts are short enough for a command.
func allFitCommand(texts ...string) bool {
	for _, text := range texts {
		if len(text) > command.ShortStringBytesMax {
			return false
		}
	}
	return true
}

// checkGroupMember checks the names in a request, which can be longer than any that a group stores.
func checkGroupMember(name string, m command.GroupMember) group.Code {
	switch {
	case name == "" || !allFitCommand(name):
		return group.InvalidGroupID
	case !allFitCommand(m.MemberID):
		return group.UnknownMember
	case !allFitCommand(m.InstanceID):
		return group.Code(kerr.InvalidRequest.Code)
	}
	return group.OK
}

func checkGroupName(name string) group.Code { return checkGroupMember(name, command.GroupMember{}) }

func groupMemberOf(memberID string, instanceID *string) command.GroupMember {
	return command.GroupMember{MemberID: memberID, InstanceID: emptyIfNull(instanceID)}
}

func emptyIfNull(text *string) string {
	if text == nil {
		return ""
	}
	return *text
}

func nullIfEmpty(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}

// distinct removes repetitions from a list, so that a small request cannot cause a huge response.
func distinct[T comparable](list []T) []T {
	seen := make(map[T]bool, len(list))
	kept := list[:0]
	for _, element := range list {
		if !seen[element] {
			seen[element] = true
			kept = append(kept, element)
		}
	}
	return kept
}
