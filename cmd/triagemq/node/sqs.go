package node

import (
	"fmt"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/transport/sqs"
)

// newSQS returns the server for SQS and SNS, or nil if the configuration has no listener for it.
func (n *Node) newSQS() *sqs.Server {
	if n.cfg.SQSAddr == "" && n.cfg.SQSTLSAddr == "" {
		return nil
	}
	return sqs.New(n.sqsConfig(), n.broker)
}

func (n *Node) sqsConfig() sqs.Config {
	c := sqs.Default()
	c.BodyBytesMax, c.Ready, c.Logger = n.budget.httpBytes, n.admitsClients, n.log.Named("sqs")
	return c
}

// openSQS starts the listeners for SQS and SNS that the configuration asks for. Until the node
// admits clients, a request waits for a few seconds and then gets an error that SDKs retry.
func (n *Node) openSQS() error {
	if addr := n.cfg.SQSAddr; addr != "" {
		bound, err := n.sqs.Open(addr)
		if err != nil {
			return fmt.Errorf("--sqs-addr: %w", err)
		}
		n.cfg.SQSAddr = withPort(addr, bound.String())
	}
	if addr := n.cfg.SQSTLSAddr; addr != "" {
		bound, err := n.sqs.OpenTLS(addr, n.certs.httpsConfig())
		if err != nil {
			return fmt.Errorf("--sqs-tls-addr: %w", err)
		}
		n.cfg.SQSTLSAddr = withPort(addr, bound.String())
	}
	if n.sqs != nil {
		plain, secure := n.cfg.advertised(n.cfg.SQSAddr), n.cfg.advertised(n.cfg.SQSTLSAddr)
		n.broker.ServeSQS(broker.SQSAddrs{Plain: plain, TLS: secure})
	}
	return nil
}

// SQSAddr returns the address of the SQS listener without TLS, or "" if there is none.
func (n *Node) SQSAddr() string { return n.cfg.SQSAddr }
