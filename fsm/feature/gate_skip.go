package feature

// SkipsPauseTimers makes a skip that names only an index drop its whole entry and pause the timers.
// It also lets a leader in repair mode pause them.
const SkipsPauseTimers = Level7
