package http

import (
	"context"
	"errors"
	"fmt"
	nethttp "net/http"
	"slices"
	"strconv"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Health checks respond with 200 {"status":"ok"} or with 503 {"status":"failed","reason":…}.

// healthBackend is the part of the broker that healthHandlers uses.
type healthBackend interface {
	Ready() error
	CaughtUp() error
	OwnDetails() broker.NodeDetails
}

// healthHandlers serves the liveness and readiness probes, and RabbitMQ's health checks.
type healthHandlers struct {
	broker healthBackend
	nodes  *nodeHandlers
}

func healthy(details schema.HealthCheck) (response, error) {
	details.Status = "ok"
	return ok(objectOf(details))
}

func unhealthy(reason string, details schema.HealthCheck) (response, error) {
	details.Status, details.Reason = "failed", reason
	return response{status: nethttp.StatusServiceUnavailable, body: objectOf(details)}, nil
}

// checkAlarms ignores the alarms of standbys, which block nobody.
func (h *healthHandlers) checkAlarms(r *request) (response, error) {
	active := slices.DeleteFunc(slices.Clone(h.nodes.nodeDetails(r.ctx())), broker.NodeDetails.IsStandby)
	return checkNodeAlarms(active, "There are alarms in effect in the cluster")
}

func (h *healthHandlers) checkLocalAlarms(r *request) (response, error) {
	return checkNodeAlarms([]broker.NodeDetails{h.broker.OwnDetails()}, "There are alarms in effect on the node")
}

func checkNodeAlarms(nodes []broker.NodeDetails, reason string) (response, error) {
	var alarms []schema.Alarm
	for _, n := range nodes {
		for _, a := range []struct {
			resource string
			stands   bool
		}{{"memory", n.MemAlarm}, {"disk", n.DiskAlarm}} {
			if a.stands {
				alarms = append(alarms, alarmOf(&n, a.resource))
			}
		}
	}
	if len(alarms) > 0 {
		return unhealthy(reason, schema.HealthCheck{Alarms: alarms})
	}
	return healthy(schema.HealthCheck{})
}

// alarmOf says how many bytes of a resource are free, and how many must be free for publishers to
// resume. Older nodes do not report that.
func alarmOf(n *broker.NodeDetails, resource string) schema.Alarm {
	alarm := schema.Alarm{Node: n.Name, Resource: resource}
	for _, d := range n.AlarmDetails {
		if d.Resource == resource {
			alarm.FreeBytes, alarm.NeededBytes = &d.FreeBytes, &d.NeededBytes
		}
	}
	return alarm
}

// checkQuorumCritical fails if the cluster would lose its quorum without this node.
func (h *healthHandlers) checkQuorumCritical(r *request) (response, error) {
	voters, running := 0, 0
	own := h.broker.OwnDetails()
	for _, n := range h.nodes.nodeDetails(r.ctx()) {
		if n.Voter {
			voters++
			if n.Running {
				running++
			}
		}
	}
	if voters <= 1 {
		return healthy(schema.HealthCheck{Reason: "single node cluster"})
	}
	if own.Voter && running-1 <= voters/2 {
		return unhealthy(fmt.Sprintf("Only %d of %d voters are running, so the cluster would lose its quorum without this node", running, voters), schema.HealthCheck{Queues: []schema.Table{}})
	}
	return healthy(schema.HealthCheck{})
}

func (h *healthHandlers) checkReady(r *request) (response, error) {
	if err := h.broker.Ready(); err != nil {
		return unhealthy(err.Error(), schema.HealthCheck{})
	}
	return healthy(schema.HealthCheck{})
}

func (h *healthHandlers) checkPort(r *request) (response, error) {
	port, err := strconv.Atoi(r.pathArgs["port"])
	if err != nil {
		return response{}, badRequest("Invalid port")
	}
	own := h.broker.OwnDetails()
	ports := []int{}
	for _, l := range listenersOf(&own) {
		ports = append(ports, l.Port)
	}
	if !slices.Contains(ports, port) {
		return unhealthy("No active listener", schema.HealthCheck{Missing: port, Ports: ports})
	}
	return healthy(schema.HealthCheck{Port: &port})
}

// protocolAliases maps alternative protocol names to the names in the list of listeners.
var protocolAliases = map[string]string{
	"amqp091": "amqp", "amqp0.9.1": "amqp", "amqp0-9-1": "amqp", "amqps": "amqp/ssl", "amqp/tls": "amqp/ssl", "management": "http",
	"management/ssl": "https", "management/tls": "https", "kafka/tls": "kafka/ssl",
}

func (h *healthHandlers) checkProtocol(r *request) (response, error) {
	protocol := r.pathArgs["protocol"]
	own := h.broker.OwnDetails()
	protocols := []string{}
	for _, l := range listenersOf(&own) {
		protocols = append(protocols, l.Protocol)
	}
	if !slices.Contains(protocols, protocol) && !slices.Contains(protocols, protocolAliases[protocol]) {
		return unhealthy("No active listener", schema.HealthCheck{Missing: protocol, Protocols: protocols})
	}
	return healthy(schema.HealthCheck{Protocol: protocol})
}

func (h *healthHandlers) checkVHosts(r *request) (response, error) {
	return healthy(schema.HealthCheck{})
}

// alivenessQueue is the name of the queue that RabbitMQ uses for its aliveness test.
const alivenessQueue = fsm.AlivenessQueue

// checkAliveness declares a queue, publishes a message to it, and gets the message back.
func (h *healthHandlers) checkAliveness(r *request) (response, error) {
	err := r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.DeclareQueue{Ref: ref, Name: alivenessQueue, Durable: false}
		})
		if err != nil {
			return err
		}
		if err := s.awaitPublish(ctx); err != nil {
			return err
		}
		_, err = s.do(ctx, func(ref command.Ref) command.Command {
			return &command.Publish{Ref: ref, RoutingKey: []byte(alivenessQueue), Confirm: 1, Properties: []byte{0, 0}, Body: []byte("test_message")}
		})
		if err != nil {
			return err
		}
		_, err = s.do(ctx, func(ref command.Ref) command.Command {
			return &command.Get{Ref: ref, Queue: alivenessQueue, NoAck: true}
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	return healthy(schema.HealthCheck{})
}

// healthz reports that the process is alive. It does not depend on the cluster.
func (h *healthHandlers) healthz(r *request) (response, error) { return healthy(schema.HealthCheck{}) }

// standbyParam makes a standby that keeps up count as ready, as a rolling restart needs.
var standbyParam = enumParam("standby", "fail", "ok")

// readyz responds with 200 if the node can serve clients, and otherwise with 503 and the reason.
func (h *healthHandlers) readyz(r *request) (response, error) {
	check := h.broker.Ready
	if standbyParam.get(r) == "ok" {
		check = h.broker.CaughtUp
	}
	err := check()
	if err == nil {
		return ok(objectOf(schema.Readiness{Status: "ready"}))
	}
	body := schema.Readiness{Reason: err.Error(), Status: "not ready", Starting: errors.Is(err, broker.ErrStarting)}
	if inactive, isInactive := errors.AsType[*broker.InactiveError](err); isInactive {
		body.Inactive = inactiveState(inactive)
	}
	return response{status: nethttp.StatusServiceUnavailable, body: objectOf(body)}, nil
}
