package fsm

import (
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// This file has the kinds of objects whose code is in this package.

// pathKind returns a kind that is part of the message path. These objects refer to one another, so
// Check, deleteVHost and Refound handle them together and in their own order.
func pathKind(
	kind uint8, restore func(*restorer), cost func(*State, *allObjects, kernel.Tally),
	objects func(*State, *allObjects) []kernel.Object,
) objectKind {
	return objectKind{
		record: kind, level: 1, objects: objects, restore: restore, cost: cost,
		check: checkedWithAnother, dropVHost: droppedWithAnother, keepOnly: allInAVHost, refound: keptAsTheyAre,
	}
}

var sessionKind = pathKind(record.KindSession, (*restorer).session, limitedOtherwise, func(_ *State, all *allObjects) []kernel.Object {
	return kernel.AsObjects(all.sessions)
})

var exchangeKind = pathKind(record.KindExchange, (*restorer).exchange, costOfExchanges, func(_ *State, all *allObjects) []kernel.Object {
	return kernel.AsObjects(all.exchanges)
})

var queueKind = pathKind(record.KindQueue, (*restorer).queue, costOfQueues, func(s *State, all *allObjects) []kernel.Object {
	return kernel.AsObjects(kernel.SortBySerial(append(s.unlistedStreams(), all.queues...)))
})

var bindingKind = pathKind(record.KindBinding, (*restorer).binding, costOfBindings, func(_ *State, all *allObjects) []kernel.Object {
	return kernel.AsObjects(all.bindings)
})

var channelKind = pathKind(record.KindChannel, (*restorer).channel, limitedOtherwise, func(_ *State, all *allObjects) []kernel.Object {
	return kernel.AsObjects(all.channels)
})

var consumerKind = pathKind(record.KindConsumer, (*restorer).consumer, costOfConsumers, func(_ *State, all *allObjects) []kernel.Object {
	return kernel.AsObjects(all.consumers)
})

var originKind = objectKind{
	record: record.KindOrigin, level: 1, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return kernel.AsObjects(s.sortedOrigins()) },
	restore:   (*restorer).origin,
	check:     checkedWithAnother,
	dropVHost: notInAVHost,
	keepOnly:  ofNoTenant,
	refound:   keptAsTheyAre, // Refound removes them first, with their sessions
	cost:      limitedOtherwise,
}

var vhostKind = objectKind{
	record: record.KindVHost, level: 1, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return kernel.AsObjects(kernel.BySerial(s.vhosts)) },
	restore:   (*restorer).vhost,
	check:     (*checker).checkUsage,
	dropVHost: droppedWithAnother,
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

var policyObjectKind = objectKind{
	record: record.KindPolicy, level: 1, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return kernel.AsObjects(s.sortedPolicies()) },
	restore:   (*restorer).policy,
	check:     (*checker).checkPolicies,
	dropVHost: (*State).dropPolicies,
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      costOfPolicies,
}

var producerKind = objectKind{
	record: record.KindProducer, level: feature.LevelExactlyOnce,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.producers.objects() },
	restore:   (*restorer).producer,
	check:     (*checker).checkProducers,
	dropVHost: (*State).dropProducers,
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      costOfProducers,
}

var idWindowKind = objectKind{
	record: record.KindIDWindow, level: feature.LevelExactlyOnce,
	objects:   func(_ *State, all *allObjects) []kernel.Object { return kernel.AsObjects(all.idWindows()) },
	restore:   (*restorer).idWindow,
	check:     (*checker).checkIDs,
	dropVHost: droppedWithAnother,
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      costOfIDWindows,
}

var moveKind = objectKind{
	record: record.KindMove, level: feature.Level3,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return kernel.AsObjects(s.moves()) },
	restore:   (*restorer).move,
	check:     (*checker).checkMoves,
	dropVHost: (*State).dropMoves,
	keepOnly:  allInAVHost,
	refound:   (*State).refoundMoves,
	cost:      limitedOtherwise,
}

var defaultsKind = objectKind{
	record: record.KindVHostDefaults, level: feature.Level4, inOutline: true,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return kernel.AsObjects(s.sortedDefaults()) },
	restore:   (*restorer).vhostDefaults,
	check:     checkedWithAnother,
	dropVHost: func(s *State, v *vhost) { s.setDefaults(v, nil) },
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}

var reportKind = objectKind{
	record: record.KindReport, level: feature.Level5,
	objects:   func(s *State, _ *allObjects) []kernel.Object { return kernel.AsObjects(s.allReports()) },
	restore:   (*restorer).report,
	check:     (*checker).checkReports,
	dropVHost: droppedWithAnother,
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      limitedOtherwise,
}
