package fsm

import (
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/parameter"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// ParameterView describes a runtime parameter.
type ParameterView = parameter.View

var parameterKind = objectKind{
	record: record.KindParameter, level: 1, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.parameters.Objects() },
	restore:   func(r *restorer) { r.s.parameters.Restore(&r.Reader) },
	check:     func(k *checker) { k.s.parameters.Check(&k.Checker) },
	dropVHost: func(s *State, v *vhost) { s.parameters.DropVHost(v.name) },
	keepOnly:  dropGlobalParameters,
	refound:   keptAsTheyAre,
	cost:      func(s *State, _ *allObjects, add kernel.Tally) { s.parameters.Cost(add) },
}

// LoadedMarkerPrefix starts the names of the global parameters that mark files of definitions as
// loaded. The rest of such a name is a hash of the file.
const LoadedMarkerPrefix = "triagemq.definitions."

// dropGlobalParameters removes the parameters of the old cluster as a whole, which include its name
// and its key for browser sessions. The markers of loaded files stay. A node that is started with
// the old cluster's files would otherwise create the other virtual hosts and their users again.
func dropGlobalParameters(s *State, _ *extraction) {
	for _, p := range s.parameters.Global() {
		if !strings.HasPrefix(p.Name, LoadedMarkerPrefix) {
			s.parameters.Delete(&command.DeleteParameter{Name: p.Name})
		}
	}
}

func parametersOf(s *State) *parameter.Table { return &s.parameters }

// ParameterChanged implements parameter.Host.
func (h *host) ParameterChanged(vhost string) {
	h.state().updateTracing(vhost)
	h.state().updateJobHeaders(vhost)
}

// Parameters returns the parameters of a virtual host and a component. An empty argument matches
// all. Global parameters are not included.
func (s *State) Parameters(vhost, component string) []ParameterView {
	return s.parameters.In(vhost, component)
}

// GlobalParameters returns the parameters that have no virtual host, sorted by name.
func (s *State) GlobalParameters() []ParameterView { return s.parameters.Global() }

// Parameter returns one parameter. For a global parameter, vhost and component are empty.
func (s *State) Parameter(vhost, component, name string) (ParameterView, bool) {
	return s.parameters.Get(vhost, component, name)
}
