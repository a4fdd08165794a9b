package fsm

// AccessKeyView describes an access key. It does not have the secret, so that no list can leak it.
type AccessKeyView struct {
	ID                   string
	User, VHost          string
	Description, Creator string
	CreatedMillis        int64
}

// AccessKeys returns the access keys of a user, oldest first.
func (s *State) AccessKeys(user string) (views []AccessKeyView) {
	if u := s.users[user]; u != nil {
		for _, k := range u.accessKeys {
			views = append(views, k.view())
		}
	}
	return views
}

// AccessKey returns the access key with the given ID, and its secret.
func (s *State) AccessKey(id string) (view AccessKeyView, secret string, ok bool) {
	k := s.accessKeys[id]
	if k == nil {
		return AccessKeyView{}, "", false
	}
	return k.view(), k.secret, true
}

func (k *accessKey) view() AccessKeyView {
	return AccessKeyView{
		ID: k.id, User: k.user.name, VHost: k.vhost.name,
		Description: k.description, Creator: k.creator, CreatedMillis: k.createdMillis,
	}
}
