# Changes the documented example to spell out its ARNs, with the account and region of a former
# deployment on AWS. The names are references only so that the resources are created in order.

resource "aws_sqs_queue" "invoices" {
  redrive_policy = jsonencode({
    deadLetterTargetArn = "arn:aws:sqs:eu-west-1:123456789012:${aws_sqs_queue.invoices_failed.name}"
    maxReceiveCount     = 3
  })
}

resource "aws_sns_topic_subscription" "paid_orders" {
  topic_arn = "arn:aws:sns:eu-west-1:123456789012:${aws_sns_topic.orders.name}"
  endpoint  = "arn:aws:sqs:eu-west-1:123456789012:${aws_sqs_queue.invoices.name}"
}
