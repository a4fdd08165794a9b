package http

import (
	"cmp"
	"io"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm"
)

// A cluster can have tens of thousands of transactional IDs, and the web UI polls their list. It
// therefore has a fixed order, and only the IDs that are sent become objects.

var (
	transactionStateParam = enumParam("state", fsm.TransactionOpen.String(), fsm.TransactionCommitted.String(),
		fsm.TransactionAborted.String(), fsm.TransactionEmpty.String())
	transactionListParams = []parameter{
		transactionStateParam, columnsParam, pageParam, pageSizeParam, nameFilterParam, useRegexParam, disableStatsParam,
	}
)

func listTransactions(r *request) (response, error) {
	p, err := r.paging()
	if err != nil {
		return response{}, err
	}
	views := r.visibleTransactions()
	total := len(views)
	isAll, state := !transactionStateParam.isSet(r), transactionStateParam.get(r)
	views = slices.DeleteFunc(views, func(v fsm.TransactionView) bool {
		return !isAll && v.State.String() != state || !p.matchName(v.Name)
	})
	slices.SortStableFunc(views, func(a, b fsm.TransactionView) int {
		return cmp.Compare(cmp.Or(a.StartMillis, math.MaxInt64), cmp.Or(b.StartMillis, math.MaxInt64))
	})
	if p.page == 0 {
		return ok(transactionStream{request: r, views: views})
	}
	from, to, err := p.bounds(len(views))
	if err != nil {
		return response{}, err
	}
	items := []object{}
	for i := from; i < to; i++ {
		items = append(items, r.listedTransaction(&views[i]))
	}
	return ok(p.envelope(items, len(views), total))
}

// visibleTransactions returns the IDs that the user may see, by virtual host and name.
func (r *request) visibleTransactions() (views []fsm.TransactionView) {
	vhosts := []string{r.vhost()}
	if r.vhost() == "" {
		vhosts = r.visibleVHosts()
	}
	for _, vhost := range vhosts {
		who := r.principal(vhost)
		r.view(func(s *fsm.State) { views = slices.AppendSeq(views, s.TransactionsFor(who)) })
	}
	return views
}

func (r *request) listedTransaction(v *fsm.TransactionView) object {
	o := objectOf(transactionSummary(v, r.transactionRights(v.VHost, v.Name).Abort))
	if paths := r.columnPaths(); paths != nil {
		return o.pick(paths)
	}
	return o
}

// transactionStream is a list of transactional IDs that are converted while it is written.
type transactionStream struct {
	request *request
	views   []fsm.TransactionView
}

// transactionViewBytes estimates the memory of a view, which shares its names with the state.
const transactionViewBytes = 128

// memoryBytes implements streamedBody.
func (l transactionStream) memoryBytes() int { return cap(l.views) * transactionViewBytes }

// writeTo implements streamedBody.
func (l transactionStream) writeTo(w io.Writer) {
	array := newArrayWriter(w)
	for i := range l.views {
		array.add(l.request.listedTransaction(&l.views[i]))
	}
	array.finish()
}
