package sqs

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// errorCode identifies an error. Its value is the code of the Query protocol, which SDKs show in
// both protocols.
type errorCode string

// legacyPrefix begins the older codes of SQS.
const legacyPrefix = "AWS.SimpleQueueService."

// These are the errors of SQS. An SNS handler may use them too, because toAPIError translates those
// that have another name in SNS.
const (
	codeQueueDoesNotExist            errorCode = legacyPrefix + "NonExistentQueue"
	codeQueueNameExists              errorCode = "QueueAlreadyExists"
	codeEmptyBatchRequest            errorCode = legacyPrefix + "EmptyBatchRequest"
	codeTooManyEntriesInBatchRequest errorCode = legacyPrefix + "TooManyEntriesInBatchRequest"
	codeBatchEntryIDsNotDistinct     errorCode = legacyPrefix + "BatchEntryIdsNotDistinct"
	codeInvalidBatchEntryID          errorCode = legacyPrefix + "InvalidBatchEntryId"
	codeBatchRequestTooLong          errorCode = legacyPrefix + "BatchRequestTooLong"
	codeMessageNotInflight           errorCode = legacyPrefix + "MessageNotInflight"
	codeUnsupportedOperation         errorCode = legacyPrefix + "UnsupportedOperation"
	codeInvalidAttributeName         errorCode = "InvalidAttributeName"
	codeInvalidAttributeValue        errorCode = "InvalidAttributeValue"
	codeInvalidMessageContents       errorCode = "InvalidMessageContents"
	codeReceiptHandleIsInvalid       errorCode = "ReceiptHandleIsInvalid"
	codeOverLimit                    errorCode = "OverLimit"
	codeResourceNotFound             errorCode = "ResourceNotFoundException"
	codeInvalidParameterValue        errorCode = "InvalidParameterValue"
	codeMissingParameter             errorCode = "MissingParameter"
	codeAccessDenied                 errorCode = "AccessDenied"
)

// These are the errors of SNS.
const (
	codeNotFound                  errorCode = "NotFound"
	codeInvalidParameter          errorCode = "InvalidParameter"
	codeParameterValueInvalid     errorCode = "ParameterValueInvalid"
	codeAuthorizationError        errorCode = "AuthorizationError"
	codeTagResourceNotFound       errorCode = "ResourceNotFound"
	codeTagLimitExceeded          errorCode = "TagLimitExceeded"
	codeTopicLimitExceeded        errorCode = "TopicLimitExceeded"
	codeSubscriptionLimitExceeded errorCode = "SubscriptionLimitExceeded"
	codeValidationError           errorCode = "ValidationError"
)

// These errors are common to both services. SDKs retry the last four.
const (
	codeMissingAction              errorCode = "MissingAction"
	codeInvalidAction              errorCode = "InvalidAction"
	codeMalformedInput             errorCode = "MalformedInput"
	codeMissingAuthenticationToken errorCode = "MissingAuthenticationToken"
	codeIncompleteSignature        errorCode = "IncompleteSignature"
	codeInvalidClientTokenID       errorCode = "InvalidClientTokenId"
	codeSignatureDoesNotMatch      errorCode = "SignatureDoesNotMatch"
	codeRequestTooLarge            errorCode = "RequestEntityTooLarge"
	codeRequestTimeout             errorCode = "RequestTimeout"
	codeThrottling                 errorCode = "Throttling"
	codeServiceUnavailable         errorCode = "ServiceUnavailable"
	codeInternalFailure            errorCode = "InternalFailure"
)

// status returns the HTTP status of an error.
func (c errorCode) status() int {
	switch c {
	case codeOverLimit, codeAccessDenied, codeAuthorizationError, codeMissingAuthenticationToken, codeInvalidClientTokenID, codeSignatureDoesNotMatch,
		codeTopicLimitExceeded, codeSubscriptionLimitExceeded:
		return http.StatusForbidden
	case codeResourceNotFound, codeNotFound, codeTagResourceNotFound:
		return http.StatusNotFound
	case codeRequestTooLarge:
		return http.StatusRequestEntityTooLarge
	case codeServiceUnavailable:
		return http.StatusServiceUnavailable
	case codeInternalFailure:
		return http.StatusInternalServerError
	}
	return http.StatusBadRequest
}

// jsonType returns the field __type of the JSON protocol, by which SDKs choose an exception.
func (c errorCode) jsonType() string {
	const own, common = "com.amazonaws.sqs#", "com.amazon.coral.service#"
	switch c {
	case codeQueueDoesNotExist:
		return own + "QueueDoesNotExist"
	case codeQueueNameExists:
		return own + "QueueNameExists"
	case codeMissingParameter:
		return common + "MissingRequiredParameterException"
	case codeMissingAction, codeInvalidAction:
		return common + "UnknownOperationException"
	case codeMalformedInput:
		return common + "SerializationException"
	case codeInvalidClientTokenID:
		return common + "UnrecognizedClientException"
	case codeSignatureDoesNotMatch:
		return common + "InvalidSignatureException"
	case codeInternalFailure:
		return common + string(c)
	case codeInvalidParameterValue, codeAccessDenied, codeMissingAuthenticationToken, codeIncompleteSignature,
		codeRequestTooLarge, codeRequestTimeout, codeThrottling, codeServiceUnavailable:
		return common + string(c) + "Exception"
	}
	return own + strings.TrimPrefix(string(c), legacyPrefix)
}

// inSNS returns the code that SNS uses for the same error.
func (c errorCode) inSNS() errorCode {
	switch c {
	case codeQueueDoesNotExist:
		return codeNotFound
	case codeInvalidParameterValue, codeMissingParameter, codeUnsupportedOperation, codeInvalidMessageContents:
		return codeInvalidParameter
	case codeAccessDenied:
		return codeAuthorizationError
	}
	return errorCode(strings.TrimPrefix(string(c), legacyPrefix))
}

// apiError is an error response. Its message is a sentence, as in AWS's own errors.
type apiError struct {
	code    errorCode
	message string
}

func newError(code errorCode, format string, args ...any) error {
	return &apiError{code, fmt.Sprintf(format, args...)}
}

// Error implements error.
func (e *apiError) Error() string { return string(e.code) + ": " + e.message }

func (e *apiError) senderFault() bool { return e.code.status() < http.StatusInternalServerError }

func errNoQueue() error {
	return newError(codeQueueDoesNotExist, "The specified queue does not exist.")
}

// errDenied returns the error for a missing permission. reason is the text of a refusal.
func errDenied(reason string) error { return &apiError{codeAccessDenied, sentence(reason)} }

// isRefusal reports whether the state machine has refused a command with the given code.
func isRefusal(err error, code fsm.Code) bool {
	var refusal *broker.Refusal
	return errors.As(err, &refusal) && refusal.Code == code
}

func errMissing(parameter string) error {
	return newError(codeMissingParameter, "The request must contain the parameter %s.", parameter)
}

// errInvalidValue returns the error for a parameter whose value is not allowed. The reason is a
// sentence.
func errInvalidValue(parameter string, value any, reason string) error {
	return newError(codeInvalidParameterValue, "Value %.200s for parameter %s is invalid. Reason: %s", fmt.Sprint(value), parameter, reason)
}

// toAPIError converts any error from a handler to an error of the given service.
func toAPIError(err error, s service) *apiError {
	e := new(apiError)
	var given *apiError
	var refusal *broker.Refusal
	var inactive *broker.InactiveError
	switch {
	case errors.As(err, &given):
		*e = *given
	case errors.As(err, &refusal) && refusal.Code == fsm.NotFound && s == serviceSQS:
		return toAPIError(errNoQueue(), s)
	case errors.As(err, &refusal):
		e.code, e.message = refusalCode(refusal.Code), sentence(refusal.Text)
	case errors.Is(err, broker.ErrInvalid):
		e.code, e.message = codeInvalidParameterValue, sentence(err.Error())
	case errors.Is(err, broker.ErrOutcomeUnknown):
		e.code, e.message = codeInternalFailure, "The outcome is unknown, because the cluster had no quorum or this node was cut off from it. Send the request again."
	case errors.As(err, new(*broker.ThrottledError)):
		e.code, e.message = codeThrottling, sentence(err.Error())
	case errors.Is(err, broker.ErrBlocked):
		e.code, e.message = codeServiceUnavailable, sentence(err.Error())
	case errors.Is(err, broker.ErrMemoryShort):
		e.code = codeServiceUnavailable
		e.message = "This node is low on memory, so nothing can be created or enlarged until memory is freed."
	case errors.Is(err, broker.ErrBusy):
		e.code, e.message = codeServiceUnavailable, "This node is handling too many requests. Try again shortly."
	case errors.As(err, &inactive):
		e.code, e.message = codeServiceUnavailable, sentence(inactive.Brief())
	case errors.Is(err, broker.ErrNotAccepting):
		e.code, e.message = codeServiceUnavailable, "This node is not serving clients at the moment. Try again, or use another node."
	case errors.Is(err, broker.ErrSessionOver), errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		e.code, e.message = codeServiceUnavailable, "The cluster did not answer in time. Try again, or use another node."
	default:
		e.code, e.message = codeInternalFailure, sentence(err.Error())
	}
	if s == serviceSNS {
		e.code = e.code.inSNS()
	}
	return e
}

// apiErrorOf converts an error from the call's handler. A quota that refuses a message shows as
// throttling, because consumers make room. Waiting does not make room for an object or its
// attributes, so those actions get an error that SDKs do not retry.
func (c *call) apiErrorOf(err error) *apiError {
	e := toAPIError(err, c.service)
	if !isRefusal(err, fsm.QuotaExceeded) {
		return e
	}
	switch c.action.name {
	case "CreateTopic":
		e.code = codeTopicLimitExceeded
	case "Subscribe":
		e.code = codeSubscriptionLimitExceeded
	case "CreateQueue", "SetQueueAttributes", "TagQueue", "SetTopicAttributes", "TagResource", "SetSubscriptionAttributes":
		e.code = codeOverLimit
	}
	return e
}

// refusalCode returns the error for a command that the state machine has refused.
func refusalCode(code fsm.Code) errorCode {
	switch code {
	case fsm.NotFound:
		return codeQueueDoesNotExist
	case fsm.AccessRefused, fsm.NotAllowed:
		return codeAccessDenied
	case fsm.ResourceLocked, fsm.NotImplemented, fsm.NotYet:
		return codeUnsupportedOperation
	case fsm.ResourceError:
		return codeOverLimit
	case fsm.QuotaExceeded:
		return codeThrottling
	case fsm.Forced, fsm.VHostLocked:
		return codeServiceUnavailable
	}
	return codeInvalidParameterValue
}

// sentence turns the text of a Go error into a sentence.
func sentence(text string) string {
	if text != "" && 'a' <= text[0] && text[0] <= 'z' {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return strings.TrimSuffix(text, ".") + "."
}
