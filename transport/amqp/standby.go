package amqp

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// inactiveLoginTimeout limits a login whose only purpose is to choose the text of a refusal.
const inactiveLoginTimeout = 250 * time.Millisecond

// refuseInactive performs the handshake of a standby or a fenced node, and returns the exception
// that ends it. Only a client with a valid login learns the names of the sites.
//
// The refusal comes in place of open-ok, even after a failed login. Client libraries take an
// earlier one for a wrong password, and some then stop retrying. The node's users may also be out
// of date.
func (c *connection) refuseInactive(inactive *broker.InactiveError) error {
	startOk, err := c.greet(content.Table{{Name: "inactive", Value: true}})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, inactiveLoginTimeout)
	defer cancel()
	reason := inactive.Brief()
	_, err = c.authenticate(ctx, startOk.Mechanism, startOk.Response)
	if err == nil {
		reason = inactive.Error()
	}
	if _, err := c.awaitOpen(); err != nil {
		return err
	}
	return exceptionf(connectionForced, wire.IDConnectionOpen, "%s", reason)
}

// clusterProperties returns the server properties with which a client can tell a promoted cluster
// from the ones that it has superseded.
func (c *connection) clusterProperties() content.Table {
	if c.config.ClusterID == nil {
		return nil
	}
	properties := content.Table{{Name: "cluster_id", Value: c.config.ClusterID()}}
	var superseded content.Array
	for _, fork := range c.server.broker.Layout().Forks {
		superseded = append(superseded, fork.Cluster)
	}
	if len(superseded) > 0 {
		properties = append(properties, content.Field{Name: "supersedes", Value: superseded})
	}
	return properties
}
