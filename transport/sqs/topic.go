package sqs

// topicActions lists the actions of SNS.
func topicActions() []action { return nil }
