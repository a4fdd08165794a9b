# Queues and a topic in TriageMQ, managed with Terraform or OpenTofu. The provider reads the access
# key from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.

terraform {
  required_providers {
    aws = {
      source  = "hashicorp/aws"
      version = "~> 6.0"
    }
  }
}

variable "endpoint" {
  description = "The URL of TriageMQ's SQS port"
  type        = string
  default     = "http://127.0.0.1:9324"
}

provider "aws" {
  region = "us-east-1"

  # Without these settings, the provider calls AWS to check the key and to find its account.
  skip_credentials_validation = true
  skip_requesting_account_id  = true
  skip_metadata_api_check     = true

  endpoints {
    sqs = var.endpoint
    sns = var.endpoint
  }

  default_tags {
    tags = { application = "shop" }
  }
}

resource "aws_sqs_queue" "invoices_failed" {
  name                      = "invoices-failed"
  message_retention_seconds = 1209600
}

resource "aws_sqs_queue" "invoices" {
  name                       = "invoices"
  visibility_timeout_seconds = 120
  receive_wait_time_seconds  = 20
  tags                       = { team = "billing" }

  redrive_policy = jsonencode({
    deadLetterTargetArn = aws_sqs_queue.invoices_failed.arn
    maxReceiveCount     = 3
  })
}

resource "aws_sqs_queue" "ledger" {
  name                        = "ledger.fifo"
  fifo_queue                  = true
  content_based_deduplication = true
}

resource "aws_sns_topic" "orders" {
  name = "orders"
  tags = { team = "checkout" }
}

# Unlike on AWS, the queue needs no policy that allows the topic to send to it.
resource "aws_sns_topic_subscription" "paid_orders" {
  topic_arn     = aws_sns_topic.orders.arn
  protocol      = "sqs"
  endpoint      = aws_sqs_queue.invoices.arn
  filter_policy = jsonencode({ status = ["paid"] })
}

output "topic_arn" {
  value = aws_sns_topic_subscription.paid_orders.topic_arn
}

output "invoices_url" {
  value = aws_sqs_queue.invoices.url
}

output "ledger_url" {
  value = aws_sqs_queue.ledger.url
}
