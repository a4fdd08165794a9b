// This module tests TriageMQ with the AWS SDK. It is separate so that programs that import
// TriageMQ do not depend on the SDK.
module github.com/triagemq/triagemq/testing/aws

go 1.26.0

require (
	github.com/aws/aws-sdk-go-v2 v1.51.1
	github.com/triagemq/triagemq v0.0.0
	pgregory.net/rapid v1.3.0
)

require github.com/aws/smithy-go v1.31.2 // indirect

replace github.com/triagemq/triagemq => ../..
