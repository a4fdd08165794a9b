package broker

// SQSAddrs holds the advertised addresses of a node's listeners for SQS and SNS. An address is
// empty if there is no such listener.
type SQSAddrs struct{ Plain, TLS string }

// ServeSQS tells the node that it has listeners for SQS and SNS. Their addresses are not in Config,
// because a port may be known only once it is bound. It must be called before Run.
func (n *Node) ServeSQS(addrs SQSAddrs) {
	n.reporter.sqs.Store(&addrs)
	n.keyUses.add(&KeyUses{SinceMillis: n.cfg.Clock.Now().UnixMilli()})
}

func (r *statusReporter) sqsAddrs() SQSAddrs {
	if addrs := r.sqs.Load(); addrs != nil {
		return *addrs
	}
	return SQSAddrs{}
}
