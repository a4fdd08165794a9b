package sqs

// sendActions lists the actions that send messages.
func sendActions() []action { return nil }
