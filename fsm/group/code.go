package group

// Code is the result of a request. The values are those of Kafka's error codes.
type Code int16

// These are the codes that groups and their offsets use.
const (
	OK                      Code = 0
	UnknownServerError      Code = -1 // Kafka's answer if the assignments are too large to store
	UnknownTopicOrPartition Code = 3
	OffsetMetadataTooLarge  Code = 12
	Busy                    Code = 14 // COORDINATOR_LOAD_IN_PROGRESS, after which every client repeats its request
	IllegalGeneration       Code = 22
	InconsistentProtocol    Code = 23
	InvalidGroupID          Code = 24
	UnknownMember           Code = 25
	InvalidSessionTimeout   Code = 26
	RebalanceInProgress     Code = 27
	InvalidCommitSize       Code = 28
	TopicAccessRefused      Code = 29
	GroupAccessRefused      Code = 30
	NotEmpty                Code = 68
	NotFound                Code = 69
	MemberIDRequired        Code = 79
	MaxSizeReached          Code = 81
	FencedInstance          Code = 82
	SubscribedToTopic       Code = 86
	UnstableOffset          Code = 88
)
