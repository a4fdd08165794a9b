// This module explains how each type of exchange routes messages.

export const typeDescriptions = {
  direct: 'A direct exchange routes a message to the bindings whose key equals its routing key.',
  fanout: 'A fanout exchange routes every message to all bound queues and exchanges.',
  topic:
    'A topic exchange routes a message to the bindings whose pattern matches its routing key. In a pattern, * matches one word and # matches zero or more words.',
  headers: 'A headers exchange routes a message to the bindings whose arguments match its headers.',
  'x-delayed-message':
    'A delayed-message exchange holds each message for the time in its x-delay header and then routes it.',
  'x-consistent-hash':
    'A consistent-hash exchange routes each message to one destination, chosen by a hash of its routing key, or of the header or property that the argument hash-header or hash-property names. The key of a binding is its weight, such as 1 or 10.',
  'x-modulus-hash':
    'A modulus-hash exchange routes each message to one destination, chosen by a hash of its routing key. All bindings get an equal share, and their keys are ignored.',
  'x-sns-topic':
    'This SNS topic delivers each message to the subscribed queues whose filters match it. AMQP clients cannot publish to it.',
};

// routingType returns the type by which an exchange, which may be undefined, matches its bindings.
export const routingType = x =>
  x?.type === 'x-delayed-message' ? x.arguments['x-delayed-type'] : x?.type;

// isSNSTopic reports whether an exchange, which may be undefined, is an SNS topic.
export const isSNSTopic = x => x?.type === 'x-sns-topic';
