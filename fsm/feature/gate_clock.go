package feature

// ClockSteps is the first feature level at which the leader can pause timers after a step of the
// virtual clock, and can set that clock back.
const ClockSteps = Level7
