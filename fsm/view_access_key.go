package fsm

// AccessKeyView describes an access key. It does not have the secret, so that no list can leak it.
type AccessKeyView struct {
	ID                   string
	User, VHost          string
	Description, Creator string
	CreatedMillis        int64
}
