package sqs

import (
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// Only the resource of an ARN identifies an object, because the access key selects the virtual
// host. Tools such as Terraform compare what they read with what they wrote, so an ARN that a
// client has given is returned as it was given. If a setting such as a redrive policy has an ARN,
// the server stores it with the name of the queue or topic. It stores only the name if it would
// generate the same ARN.

// arnBytesMax is the length limit of an ARN, which leaves room for any region and account.
const arnBytesMax = command.ShortStringBytesMax + 128

// queueARN and topicARN generate ARNs in the region of the request.
func (c *call) queueARN(name string) string { return c.arn(serviceSQS, name) }
func (c *call) topicARN(name string) string { return c.arn(serviceSNS, name) }

func (c *call) arn(s service, resource string) string {
	return "arn:aws:" + s.String() + ":" + c.region + ":" + accountID + ":" + resource
}

// arnToStore returns a valid ARN that a client has given, or "" if storedARN would generate it.
func (c *call) arnToStore(given string, s service) string {
	resource, _ := parseARN(given, s)
	if given == c.arn(s, resource) {
		return ""
	}
	return given
}

// storedARN returns the ARN of a resource as it was stored. It generates one if there is none, or
// if the stored one names something else, which definitions and earlier versions can cause.
func (c *call) storedARN(stored string, s service, resource string) string {
	if named, ok := parseARN(stored, s); ok && named == resource {
		return stored
	}
	return c.arn(s, resource)
}

// parseARN returns the resource of an ARN of the given service, which is everything after the
// account. The result fits in a short string.
func parseARN(arn string, s service) (resource string, ok bool) {
	parts := strings.SplitN(arn, ":", 6)
	if len(arn) > arnBytesMax || len(parts) != 6 || parts[0] != "arn" || parts[2] != s.String() {
		return "", false
	}
	resource = parts[5]
	if resource == "" || len(resource) > command.ShortStringBytesMax {
		return "", false
	}
	return resource, true
}

// accountOf returns the account of a valid ARN.
func accountOf(arn string) string { return strings.SplitN(arn, ":", 6)[4] }

// siblingARN returns the ARN of another resource in the region and the account of a valid ARN.
func siblingARN(arn, resource string) string {
	parts := strings.SplitN(arn, ":", 6)
	return strings.Join(parts[:5], ":") + ":" + resource
}
