package http

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm/content"
)

type propertyName struct {
	flag uint16
	name string
}

// propertyNames maps the AMQP property flags to the property names in the API.
var propertyNames = []propertyName{
	{content.HasClusterID, "cluster_id"}, {content.HasAppID, "app_id"}, {content.HasUserID, "user_id"}, {content.HasType, "type"},
	{content.HasTimestamp, "timestamp"}, {content.HasMessageID, "message_id"}, {content.HasExpiration, "expiration"}, {content.HasReplyTo, "reply_to"},
	{content.HasCorrelationID, "correlation_id"}, {content.HasPriority, "priority"}, {content.HasDeliveryMode, "delivery_mode"},
	{content.HasHeaders, "headers"}, {content.HasContentEncoding, "content_encoding"}, {content.HasContentType, "content_type"},
}

func textProperty(p *content.Properties, flag uint16) *string {
	switch flag {
	case content.HasClusterID:
		return &p.ClusterID
	case content.HasAppID:
		return &p.AppID
	case content.HasUserID:
		return &p.UserID
	case content.HasType:
		return &p.Type
	case content.HasMessageID:
		return &p.MessageID
	case content.HasExpiration:
		return &p.Expiration
	case content.HasReplyTo:
		return &p.ReplyTo
	case content.HasCorrelationID:
		return &p.CorrelationID
	case content.HasContentEncoding:
		return &p.ContentEncoding
	case content.HasContentType:
		return &p.ContentType
	}
	return nil
}

// propertiesJSON formats the properties that are present. If there are none, it returns an empty
// array, as RabbitMQ does.
func propertiesJSON(encoded []byte, deliveries uint32) any {
	p, err := content.DecodeProperties(encoded)
	if err != nil {
		return []object{} // unreachable: properties are validated on publish
	}
	if deliveries > 0 {
		p.Headers = p.Headers.With("x-delivery-count", int64(deliveries))
		p.Has |= content.HasHeaders
	}
	o := object{}
	for _, n := range propertyNames {
		if p.Has&n.flag == 0 {
			continue
		}
		switch n.flag {
		case content.HasTimestamp:
			o = append(o, field{n.name, uint64(p.Timestamp)})
		case content.HasPriority:
			o = append(o, field{n.name, int(p.Priority)})
		case content.HasDeliveryMode:
			o = append(o, field{n.name, int(p.DeliveryMode)})
		case content.HasHeaders:
			o = append(o, field{n.name, fieldsJSON(p.Headers)})
		default:
			o = append(o, field{n.name, textJSON([]byte(*textProperty(&p, n.flag)))})
		}
	}
	if len(o) == 0 {
		return []object{}
	}
	return o
}

// parseProperties parses message properties. Like RabbitMQ, it ignores unknown names.
func parseProperties(f fields) (content.Properties, error) {
	var p content.Properties
	for _, n := range propertyNames {
		if f[n.name] == nil {
			continue
		}
		p.Has |= n.flag
		if err := setProperty(&p, n.flag, f, n.name); err != nil {
			return p, err
		}
	}
	return p, nil
}

func setProperty(p *content.Properties, flag uint16, f fields, name string) (err error) {
	switch flag {
	case content.HasHeaders:
		var headers fields
		if headers, err = f.object(name); err == nil {
			p.Headers, err = parseTable(headers)
		}
		return err
	case content.HasTimestamp:
		n, err := unsignedProperty(f, name, math.MaxUint64)
		p.Timestamp = content.Timestamp(n)
		return err
	case content.HasPriority, content.HasDeliveryMode:
		n, err := unsignedProperty(f, name, math.MaxUint8)
		if err != nil {
			return err
		}
		if flag == content.HasPriority {
			p.Priority = uint8(n)
		} else {
			p.DeliveryMode = uint8(n)
		}
		return nil
	}
	*textProperty(p, flag), err = f.shortString(name)
	return err
}

// unsignedProperty parses an integer from 0 to limit, given as a number or as a string.
func unsignedProperty(f fields, name string, limit uint64) (uint64, error) {
	text := fmt.Sprint(f[name])
	if n, err := strconv.ParseUint(text, 10, 64); err == nil && n <= limit {
		return n, nil
	}
	if digits := strings.TrimPrefix(text, "-"); digits == "" || strings.Trim(digits, "0123456789") != "" {
		return 0, wrongType("not_int", name, "a whole number")
	}
	return 0, badRequest(fmt.Sprintf("%s must be from 0 to %d", name, limit))
}
