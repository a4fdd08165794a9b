package client

import (
	"strconv"

	"github.com/triagemq/triagemq/transport/wire"
)

const (
	reportExchange = "triagemq.report"
	reportBytesMax = 16 << 10
)

// SetResult sets a text that says what the job did, such as "sent as 4711". If the handler
// returns nil, the broker stores the text in the job's record, provided that it keeps records. It
// cuts the text at 16 KiB. If the handler fails, its error is stored instead.
//
// A later call replaces the text. SetResult must be called before the handler returns, and is not
// safe for concurrent use. It has no effect on a stream, or with a broker that lacks reports.
func (d *Delivery) SetResult(text string) { d.result = text }

// sendResult reports the result of a delivery that is about to be acknowledged, if it has one.
func (cc *consumeChannel) sendResult(d *Delivery) {
	if d.result != "" {
		cc.sendFinalReport(d, d.result)
	}
}

// sendFinalReport reports the result or the error of a delivery that is about to be settled. It
// asks for no answer, because the settlement does not depend on it.
func (cc *consumeChannel) sendFinalReport(d *Delivery, text string) {
	if !cc.hasReports {
		return
	}
	// The extra byte makes the broker mark the text as cut.
	body := text[:min(len(text), reportBytesMax+1)]
	cc.publishToBroker(reportExchange, strconv.FormatUint(d.tag, 10), body)
}

// publishToBroker publishes a text to a pseudo-exchange. It ignores errors, which mean that the
// channel has ended, so that there is nothing left to renew or to report on.
func (cc *consumeChannel) publishToBroker(exchange, key, text string) {
	cc.publishWithProperties(exchange, key, nil, text)
}

// publishWithProperties is like publishToBroker, with encoded properties.
func (cc *consumeChannel) publishWithProperties(exchange, key string, properties []byte, text string) {
	_ = cc.ch.Send(func(dst []byte, channel uint16, frameMax uint32) []byte {
		m := wire.BasicPublish{Exchange: []byte(exchange), RoutingKey: []byte(key)}
		return wire.AppendContent(m.AppendFrame(dst, channel), channel, frameMax, properties, []byte(text))
	})
}
