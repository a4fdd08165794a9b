package kafka

import (
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
)

// transactionStates has Kafka's name for each state of a transactional ID.
var transactionStates = [...]string{
	fsm.TransactionEmpty: "Empty", fsm.TransactionOpen: "Ongoing",
	fsm.TransactionCommitted: "CompleteCommit", fsm.TransactionAborted: "CompleteAbort",
}

// unusedTransactionStates are those that only Kafka has. A filter may name them.
var unusedTransactionStates = []string{"PrepareCommit", "PrepareAbort", "PrepareEpochFence", "Dead"}

const (
	// listedTransactionBytes estimates the memory for one ID or partition of a response, without
	// its name.
	listedTransactionBytes = 128
	// transactionPatternBytesMax limits the regular expression of a ListTransactions.
	transactionPatternBytesMax = 1 << 10
)

// listTransactions lists the transactional IDs that the user may see. Clients ask every node and
// join the answers, so a node lists only the IDs that it coordinates.
func listTransactions(c *call, request *kmsg.ListTransactionsRequest) (*kmsg.ListTransactionsResponse, error) {
	response := kmsg.NewPtrListTransactionsResponse()
	filter, err := newTransactionFilter(request)
	if err == nil {
		err = c.barrier()
	}
	if err != nil {
		response.ErrorCode, _ = groupError(err)
		return response, nil
	}
	response.UnknownStateFilters = slices.DeleteFunc(slices.Clone(request.StateFilters), isTransactionState)
	var views []fsm.TransactionView
	c.view(func(s *fsm.State) { views, filter.nowMillis = slices.Collect(s.TransactionsFor(c.who)), s.NowMillis() })
	brokers, sizeBytes := c.brokers(), 0
	for _, v := range views {
		if filter.matches(&v) && brokers.sharesOwnAddress(brokers.coordinatorOf(v.Name)) {
			sizeBytes += listedTransactionBytes + len(v.Name)
			response.TransactionStates = append(response.TransactionStates, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: v.Name, ProducerID: v.ProducerID, TransactionState: transactionStates[v.State],
			})
		}
	}
	if !c.reserveResponse(sizeBytes) {
		response.ErrorCode, response.TransactionStates = int16(groupUnavailable), nil
	}
	return response, nil
}

func isTransactionState(name string) bool {
	return slices.Contains(transactionStates[:], name) || slices.Contains(unusedTransactionStates, name)
}

// transactionFilter selects the IDs of a ListTransactions. An empty set selects all.
type transactionFilter struct {
	states         map[string]bool
	producers      map[int64]bool
	pattern        *regexp.Regexp // or nil
	durationMillis int64          // or negative
	nowMillis      int64
}

func newTransactionFilter(request *kmsg.ListTransactionsRequest) (transactionFilter, error) {
	f := transactionFilter{
		states: setOf(request.StateFilters), producers: setOf(request.ProducerIDFilters), durationMillis: -1,
	}
	if request.Version >= 1 {
		f.durationMillis = request.DurationFilterMillis
	}
	pattern := emptyIfNull(request.TransactionalIDPattern)
	if pattern == "" {
		return f, nil
	}
	if len(pattern) > transactionPatternBytesMax {
		return f, kerr.InvalidRegularExpression
	}
	compiled, err := regexp.Compile("^(?:" + pattern + ")$")
	if err != nil {
		return f, kerr.InvalidRegularExpression
	}
	f.pattern = compiled
	return f, nil
}

func setOf[T comparable](list []T) map[T]bool {
	set := make(map[T]bool, len(list))
	for _, element := range list {
		set[element] = true
	}
	return set
}

func (f *transactionFilter) matches(v *fsm.TransactionView) bool {
	switch {
	case len(f.states) > 0 && !f.states[transactionStates[v.State]]:
		return false
	case len(f.producers) > 0 && !f.producers[v.ProducerID]:
		return false
	case f.durationMillis >= 0 && (v.State != fsm.TransactionOpen || f.nowMillis-v.StartMillis < f.durationMillis):
		return false
	}
	return f.pattern == nil || f.pattern.MatchString(v.Name)
}

// describeTransactions describes transactional IDs with the partitions of their open transactions.
func describeTransactions(c *call, request *kmsg.DescribeTransactionsRequest) (*kmsg.DescribeTransactionsResponse, error) {
	response := kmsg.NewPtrDescribeTransactionsResponse()
	failure, _ := groupError(c.barrier())
	for _, id := range distinct(request.TransactionalIDs) {
		state := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: id, ErrorCode: failure}
		if failure == 0 {
			state.ErrorCode = c.describeTransaction(&state)
		}
		response.TransactionStates = append(response.TransactionStates, state)
	}
	return response, nil
}

// describeTransaction fills in the description of an ID, or returns an error code.
func (c *call) describeTransaction(out *kmsg.DescribeTransactionsResponseTransactionState) int16 {
	var d fsm.TransactionDetail
	var code fsm.Code
	c.view(func(s *fsm.State) { d, code = s.TransactionFor(c.who, out.TransactionalID) })
	switch {
	case code == fsm.NotFound:
		return kerr.TransactionalIDNotFound.Code
	case code != fsm.OK:
		return kerr.TransactionalIDAuthorizationFailed.Code
	case !c.reserveResponse(listedTransactionBytes * (1 + len(d.Partitions))):
		return int16(groupUnavailable)
	}
	out.State, out.TimeoutMillis, out.StartTimestamp = transactionStates[d.State], int32(d.TimeoutMillis), -1
	out.ProducerID, out.ProducerEpoch = d.ProducerID, int16(d.Epoch)
	if d.State == fsm.TransactionOpen {
		out.StartTimestamp = d.StartMillis
	}
	for i, p := range d.Partitions {
		if i == 0 || p.Topic != d.Partitions[i-1].Topic {
			out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: p.Topic})
		}
		t := &out.Topics[len(out.Topics)-1]
		t.Partitions = append(t.Partitions, int32(p.Partition))
	}
	return 0
}
