package sqs

// receiveActions lists the actions that receive and delete messages.
func receiveActions() []action { return nil }
