package sqs

// moveTaskActions lists the actions of message move tasks.
func moveTaskActions() []action { return nil }
