package findings

import (
	"fmt"
	"slices"
)

const (
	// foldObjectsMin is the number of objects from which their findings are folded into one row.
	foldObjectsMin = 3
	foldNamesMax   = 10
)

// Row is a finding with its place in a list that one user sees.
type Row struct {
	*Finding
	// VisibleCause is the finding's Cause, or nil if the user may not see that.
	VisibleCause *Finding
	IsCause      bool  // it is the VisibleCause of another row, and is shown there
	Fold         *Fold // nil unless it is folded
	Index        int   // in its fold
}

// Fold describes findings with the same code, severity and kind, which are shown together.
type Fold struct {
	Key     string
	Summary string   // such as "8 queues have no consumers"
	Count   int      // of findings, which may exceed that of objects
	Names   []string // of the first objects

	objects int
	last    Object
}

// IsShownElsewhere reports whether another row stands for this one.
func (r *Row) IsShownElsewhere() bool { return r.IsCause || r.Index > 0 }

// Arrange decides which findings are shown together. They must be in the order of Compare, and
// maySee says whether the user may see a cause.
func Arrange(found []*Finding, maySee func(cause *Finding) bool) []Row {
	rows, causes := make([]Row, len(found)), map[*Finding]bool{}
	for i, f := range found {
		rows[i].Finding = f
		if f.Cause != nil && maySee(f.Cause) {
			rows[i].VisibleCause, causes[f.Cause] = f.Cause, true
		}
	}
	for i := range rows {
		rows[i].IsCause = causes[rows[i].Finding]
	}
	for rest := rows; len(rest) > 0; {
		first := rest[0]
		end := slices.IndexFunc(rest, func(r Row) bool {
			return r.Code != first.Code || r.Severity != first.Severity || r.Kind != first.Kind
		})
		if end < 0 {
			end = len(rest)
		}
		foldAlike(rest[:end])
		rest = rest[end:]
	}
	return rows
}

// foldAlike folds rows that have the same code, severity and kind, if they are about many objects.
func foldAlike(rows []Row) {
	first := rows[0]
	predicate := entryOf(first.Code).folded
	if predicate == "" {
		return
	}
	fold := &Fold{Key: fmt.Sprintf("%s/%s/%s", first.Code, first.Severity, first.Kind)}
	var members []*Row
	for i := range rows {
		if r := &rows[i]; !r.IsCause && r.VisibleCause == nil {
			members = append(members, r)
			fold.add(r.Object)
		}
	}
	if fold.objects < foldObjectsMin {
		return
	}
	fold.Summary = fmt.Sprintf("%d %ss %s", fold.objects, first.Kind.Traits().Label, predicate)
	for i, r := range members {
		r.Fold, r.Index = fold, i
	}
}

func (f *Fold) add(o Object) {
	f.Count++
	if o == f.last {
		return
	}
	f.objects, f.last = f.objects+1, o
	if len(f.Names) < foldNamesMax {
		f.Names = append(f.Names, o.Name)
	}
}
