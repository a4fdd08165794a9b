package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// apiTable lists the APIs that the server offers, with their lowest and highest versions.
func apiTable() []api {
	return []api{
		// Connections
		serve(0, 4, apiVersions).beforeLogin(),
		serve(0, 1, saslHandshake).beforeLogin(),
		serve(0, 2, saslAuthenticate).beforeLogin(),
		serve(0, 13, metadata),
		serve(0, 2, describeCluster),

		// Records
		servePipelined(0, 13, produce),
		serve(0, 5, initProducerID),
		serve(4, 18, fetch),
		serve(1, 10, listOffsets),
		serve(2, 4, offsetForLeaderEpoch),

		// Topics
		serve(0, 7, createTopics),
		serve(0, 6, deleteTopics),
		serve(0, 3, createPartitions),
		serve(0, 2, deleteRecords),
		serve(0, 4, describeConfigs),
		serve(0, 2, alterConfigs),
		serve(0, 1, incrementalAlterConfigs),
		serve(0, 4, describeLogDirs),
		serve(0, 0, describeTopicPartitions),

		// Groups
		serve(0, 6, findCoordinator),
		serve(0, 9, joinGroup),
		serve(0, 5, syncGroup),
		serve(0, 4, heartbeat),
		serve(0, 5, leaveGroup),
		serve(1, 10, offsetCommit),
		serve(1, 10, offsetFetch),
		serve(0, 0, offsetDelete),
		serve(0, 6, describeGroups),
		serve(0, 5, listGroups),
		serve(0, 2, deleteGroups),

		// Transactions
		serve(0, 3, addPartitionsToTxn),
		serve(0, 4, addOffsetsToTxn),
		serve(0, 5, txnOffsetCommit),
		serve(0, 5, endTxn),
		serve(0, 2, listTransactions),
		serve(0, 0, describeTransactions),
		serve(0, 0, describeProducers),

		// Features that TriageMQ does not have
		serve(0, 3, describeACLs),
		serve(0, 3, createACLs),
		serve(0, 3, deleteACLs),
		serve(0, 0, listPartitionReassignments),
		serve(0, 1, describeClientQuotas),
		serve(0, 3, describeDelegationToken),
	}
}

// api is a row of the table of APIs.
type api struct {
	key                    kmsg.Key
	versionMin, versionMax int16
	start                  func(*call, kmsg.Request) (finish, error)
	pipelined              bool // see servePipelined
	needsNoLogin           bool
}

// finish completes a request. A nil response means that the client expects none. An error closes
// the connection.
type finish func() (kmsg.Response, error)

// serve returns the row for a handler, whose request type selects the API. The handler runs after
// all earlier requests of the connection have been answered, and may block. The server sets the
// version of its response. If the handler returns an error, the connection is closed.
//
// Byte slices in the request point into the request's buffer, which is never reused.
func serve[Request kmsg.Request, Response kmsg.Response](
	versionMin, versionMax int16, handle func(*call, Request) (Response, error),
) api {
	start := func(c *call, request kmsg.Request) (finish, error) {
		response, err := handle(c, request.(Request))
		return func() (kmsg.Response, error) { return response, nil }, err
	}
	var none Request
	return api{key: kmsg.Key(none.Key()), versionMin: versionMin, versionMax: versionMax, start: start}
}

// servePipelined is like serve for Produce. The server waits for alarms and the publish rate before
// it reads the request. The handler submits its commands with call.startSend, and returns a
// function that waits for the replies. That function runs on another goroutine, in the order of the
// requests, while the next requests are started. Of the call, it may use only the fields and wait.
func servePipelined[Request kmsg.Request](
	versionMin, versionMax int16, handle func(*call, Request) (finish, error),
) api {
	start := func(c *call, request kmsg.Request) (finish, error) { return handle(c, request.(Request)) }
	var none Request
	return api{key: kmsg.Key(none.Key()), versionMin: versionMin, versionMax: versionMax, start: start, pipelined: true}
}

// beforeLogin marks an API that a client may use before it has logged in.
func (a api) beforeLogin() api {
	a.needsNoLogin = true
	return a
}

func (a *api) offers(version int16) bool { return version >= a.versionMin && version <= a.versionMax }
