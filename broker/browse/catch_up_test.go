package browse

import "testing"

func TestMoveThatSelectsAStateHasNoRounds(t *testing.T) {
	for _, c := range []struct {
		filter Filter
		want   bool
	}{
		{Filter{Body: "x"}, true},
		{Filter{State: Ready}, false},
		{Filter{JobState: JobRetrying}, false},
	} {
		p := Picker{Filter: c.filter, To: "other"}
		if got := p.catchesUp(&Position{MayCatchUp: true}); got != c.want {
			t.Errorf("catchesUp() with the filter %+v = %t, want %t", c.filter, got, c.want)
		}
	}
}
