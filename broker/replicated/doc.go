// Package replicated is the contract between the replicated log and what is replicated by it: a Machine is a state machine that a log drives, and a Log is what
// that machine's node sees of the log. Package cluster has the log and package broker the machine. Neither imports the other, and both import this, which with datafile is all that cluster
// knows of broker: the composition root has nothing to do but to introduce them.
//
// It holds interfaces, the types that go through them, and the errors that callers branch on. There is nothing that runs. Start reading at Log.
//
// A server is named here by its id in the log, which is its name for people and a random suffix: a node that lost its data folder comes back under another one.
package replicated
