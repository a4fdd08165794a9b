package http

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// parameterBackend is the part of the broker that parameterHandlers uses.
type parameterBackend interface {
	VHosts() []fsm.VHostView
	PutVHostLimits(ctx context.Context, vhost string, connectionsMax, queuesMax int64) error
	Parameters(vhost, component string) []fsm.ParameterView
	GlobalParameters() []fsm.ParameterView
	Parameter(vhost, component, name string) (fsm.ParameterView, bool)
}

// parameterHandlers serves /api/parameters, /api/global-parameters and /api/cluster-name.
type parameterHandlers struct {
	broker parameterBackend
}

// TriageMQ runs no RabbitMQ plugins. Plugin parameters that arrive in definitions are stored only
// so that they can be exported again. RabbitMQ also represents operator policies and virtual host
// limits as parameters, so lists and definitions show them under these names.
const (
	componentOperatorPolicy = "operator_policy"
	componentVHostLimits    = "vhost-limits"
	vhostLimitsName         = "limits"
)

func parameterObject(p *fsm.ParameterView) object {
	return objectOf(schema.Parameter{Value: json.RawMessage(p.Value), VHost: p.VHost, Component: p.Component, Name: p.Name})
}

// parameterList returns the stored parameters, followed by the virtual host limits in the form of
// parameters.
func (h *parameterHandlers) parameterList(vhost, component string) []object {
	items := []object{}
	for _, p := range h.broker.Parameters(vhost, component) {
		isVHostField := p.Component == fsm.TraceComponent || p.Component == fsm.JobHeadersComponent
		if !isVHostField {
			items = append(items, parameterObject(&p))
		}
	}
	if component != "" && component != componentVHostLimits {
		return items
	}
	for _, v := range h.broker.VHosts() {
		if limits := vhostLimits(&v); len(limits) > 0 && (vhost == "" || v.Name == vhost) {
			items = append(items, objectOf(schema.Parameter{Value: limits, VHost: v.Name, Component: componentVHostLimits, Name: vhostLimitsName}))
		}
	}
	return items
}

func (h *parameterHandlers) listParameters(r *request) (response, error) {
	visible := r.visibleVHosts()
	items := slices.DeleteFunc(h.parameterList(r.vhost(), r.pathArgs["component"]), func(o object) bool {
		vhost, _ := o.get("vhost")
		return !slices.Contains(visible, vhost.(string))
	})
	return r.respondList(items)
}

func (h *parameterHandlers) getParameter(r *request) (response, error) {
	p, found := h.broker.Parameter(r.vhost(), r.pathArgs["component"], r.pathArgs["name"])
	if !found {
		return response{}, notFound()
	}
	return r.respondObject(parameterObject(&p))
}

// putParameter sets an operator policy or the limits of a virtual host. Other components, such as
// shovels and federation upstreams, would never run. They get the error that RabbitMQ returns when
// the plugin is disabled.
func (h *parameterHandlers) putParameter(r *request) (response, error) {
	body := r.fields
	component := r.pathArgs["component"]
	if component != componentOperatorPolicy && component != componentVHostLimits {
		return response{}, badRequest("Validation failed\n\ncomponent " + component + " not found\n")
	}
	if err := requireAdmin(r); err != nil {
		return response{}, err
	}
	if err := checkLimitsParameter(component, body); err != nil {
		return response{}, err
	}
	body["component"], body["name"] = component, r.pathArgs["name"]
	if err := h.saveComponentParameter(r, r.vhost(), body); err != nil {
		return response{}, err
	}
	return noContent()
}

func (h *parameterHandlers) putGlobalParameter(r *request) (response, error) {
	body := r.fields
	// Imports skip this check, because earlier versions stored and exported any value.
	if value, given := body["value"]; given && r.pathArgs["name"] == fsm.LevelHoldParameter {
		number, _ := value.(json.Number)
		if _, err := strconv.ParseUint(number.String(), 10, 32); err != nil {
			return response{}, badRequest("the value of " + fsm.LevelHoldParameter + " must be a feature level as a JSON number, such as 3")
		}
	}
	_, existed := h.broker.Parameter("", "", r.pathArgs["name"])
	if err := r.saveParameter("", "", r.pathArgs["name"], body); err != nil {
		return response{}, err
	}
	return respondPut(existed)
}

// saveParameter stores the "value" field of body. For a global parameter, vhost and component are
// "".
func (r *request) saveParameter(vhost, component, name string, body fields) error {
	if err := body.require("value"); err != nil {
		return err
	}
	value, err := json.Marshal(body["value"])
	if err != nil {
		return badRequest("not_json")
	}
	if len(value) > command.ParameterBytesMax {
		return badRequest("the value is too long")
	}
	return r.operate([]string{vhost, component, name}, func(ref command.Ref) command.Command {
		return &command.PutParameter{Ref: ref, VHost: vhost, Component: component, Name: name, Value: value}
	})
}

func (h *parameterHandlers) deleteParameter(r *request) (response, error) {
	if _, exists := h.broker.Parameter(r.vhost(), r.pathArgs["component"], r.pathArgs["name"]); !exists {
		return response{}, notFound()
	}
	err := r.operate(nil, func(ref command.Ref) command.Command {
		return &command.DeleteParameter{Ref: ref, VHost: r.vhost(), Component: r.pathArgs["component"], Name: r.pathArgs["name"]}
	})
	if err != nil {
		return response{}, err
	}
	return noContent()
}

// clusterTags is a global parameter that always exists in RabbitMQ.
const clusterTags = "cluster_tags"

// globalParameterList returns the global parameters, except the broker's internal ones. The broker
// stores a global parameter as a parameter with an empty virtual host and component.

func (h *parameterHandlers) globalParameterList() []object {
	items := []object{}
	tagged := false
	for _, p := range h.broker.GlobalParameters() {
		if isInternalParameter(p.Name) {
			continue
		}
		tagged = tagged || p.Name == clusterTags
		items = append(items, globalParameterObject(&p))
	}
	if !tagged {
		items = append(items, objectOf(schema.GlobalParameter{Name: clusterTags, Value: object{}}))
	}
	return items
}

func globalParameterObject(p *fsm.ParameterView) object {
	return objectOf(schema.GlobalParameter{Name: p.Name, Value: json.RawMessage(p.Value)})
}

func (h *parameterHandlers) listGlobalParameters(r *request) (response, error) {
	return r.respondList(h.globalParameterList())
}

func (h *parameterHandlers) getGlobalParameter(r *request) (response, error) {
	p, found := h.broker.Parameter("", "", r.pathArgs["name"])
	if !found || isInternalParameter(p.Name) {
		return response{}, notFound()
	}
	return r.respondObject(globalParameterObject(&p))
}

// clusterNameParameter is the global parameter that names the cluster.
const clusterNameParameter = "cluster_name"

// clusterNameDefault is the cluster's name until an operator sets one.
const clusterNameDefault = "triagemq"

func (h *parameterHandlers) clusterName() string {
	name := clusterNameDefault
	if p, given := h.broker.Parameter("", "", clusterNameParameter); given {
		// A value that is not a string leaves the default.
		_ = json.Unmarshal(p.Value, &name)
	}
	return name
}

func (h *parameterHandlers) getClusterName(r *request) (response, error) {
	return ok(objectOf(schema.ClusterName{Name: h.clusterName()}))
}

func (h *parameterHandlers) putClusterName(r *request) (response, error) {
	body := r.fields
	if err := body.require("name"); err != nil {
		return response{}, err
	}
	name, err := body.shortString("name")
	if err != nil {
		return response{}, err
	}
	if err := r.saveParameter("", "", clusterNameParameter, fields{"value": name}); err != nil {
		return response{}, err
	}
	return noContent()
}

// saveComponentParameter saves a parameter of a virtual host, in the format of definitions.
// Operator policies and limits are stored with their own commands.
func (h *parameterHandlers) saveComponentParameter(r *request, vhost string, item fields) error {
	component, err := item.shortString("component")
	if err != nil {
		return err
	}
	name, err := item.shortString("name")
	if err != nil {
		return err
	}
	switch component {
	case componentOperatorPolicy:
		value, err := item.object("value")
		if err != nil {
			return err
		}
		return r.savePolicy(vhost, name, true, value)
	case componentVHostLimits:
		value, err := item.object("value")
		if err != nil {
			return err
		}
		pair, err := parseLimitPair(value, vhostLimitNames)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(quotaNames[:], func(name string) bool { return value[name] != nil }) {
			if err := r.saveQuotas(vhost, value); err != nil {
				return err
			}
		}
		_, err = r.runChange(func(ctx context.Context) error { return h.broker.PutVHostLimits(ctx, vhost, pair[0], pair[1]) })
		return err
	}
	return r.saveParameter(vhost, component, name, item)
}

// checkLimitsParameter returns an error if a parameter has a misspelled limit of a virtual host.
func checkLimitsParameter(component string, item fields) error {
	value, _ := item["value"].(map[string]any)
	if component != componentVHostLimits {
		return nil
	}
	return checkLimitSpelling(slices.Sorted(maps.Keys(value))...)
}
