package http

import (
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// checkNewDueTime refuses an edit or a move that gives x-run-at an invalid value, or that sets
// x-run-in, which acts only in a publish. changed has the headers that get a new value.
func (r *request) checkNewDueTime(changed content.Table) error {
	level := r.levelNow()
	if level < feature.Level6 || r.hasPlainHeaders(r.vhost()) {
		return nil
	}
	if _, has := changed.Get(content.HeaderRunIn); has {
		return badRequest("the header 'x-run-in' acts only when a job is published; set 'x-run-at' instead" + fsm.JobHeadersAdvice)
	}
	if fault := fsm.DueTimeFault(changed.Append(nil), time.Now().UnixMilli(), level); fault != "" {
		return badRequest(fault + fsm.JobHeadersAdvice)
	}
	return nil
}

// changedByEdit returns the headers that an edit adds or changes.
func changedByEdit(original, edited content.Table) (changed content.Table) {
	for _, f := range edited {
		if before, had := original.Get(f.Name); !had || !content.Equal(before, f.Value) {
			changed = append(changed, f)
		}
	}
	return changed
}

// changedByMove returns the headers that the encoded changes of a move set. A value can have
// several forms, and the result has the first, which is its text.
func changedByMove(encoded []byte) (changed content.Table) {
	changes, _, _ := content.DecodeTable(encoded)
	for _, f := range changes {
		if forms, _ := f.Value.(content.Array); len(forms) > 0 {
			changed = append(changed, content.Field{Name: f.Name, Value: forms[0]})
		}
	}
	return changed
}
