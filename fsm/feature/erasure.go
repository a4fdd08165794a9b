package feature

// Erasure lets a node erase removed messages from its disk on request. It changes neither apply nor
// a format, so it only tells which members can take part.
const Erasure = Level7
