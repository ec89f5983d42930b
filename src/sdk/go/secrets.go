// SPDX-License-Identifier: Apache-2.0

package novakms

import (
	"context"
	"fmt"
	"time"

	pb "novakms/novakmsv1"
)

// SecretInfo describes a secret without its value.
type SecretInfo struct {
	Name  string
	Size  int    // The value's size in bytes.
	SetBy string // The wallet that stored the secret: the owner or a delegate.
	Owner string // The application's owner at that time.
	SetAt time.Time
}

// Secret is the result of GetSecret. Package fmt and JSON omit the value.
type Secret struct {
	SecretInfo
	Value []byte `json:"-"`
}

// Format implements fmt.Formatter.
func (s Secret) Format(out fmt.State, _ rune) { fmt.Fprintf(out, "%+v", s.SecretInfo) }

// GetSecret returns a secret that the application's owner or a delegate has stored, or ErrNotFound.
func (c *Client) GetSecret(ctx context.Context, name string) (Secret, error) {
	r, err := c.keys.GetSecret(ctx, &pb.GetSecretRequest{Name: name})
	return Secret{secretInfoOf(r.GetSecret()), r.GetValue()}, err
}

// ListSecrets iterates over the secrets in the order of their names, as List does.
func (c *Client) ListSecrets(ctx context.Context) func(yield func(SecretInfo, error) bool) {
	return listByName(secretInfoOf, func(after string) ([]*pb.SecretInfo, bool, error) {
		page, err := c.keys.ListSecrets(ctx, &pb.ListSecretsRequest{After: after, Limit: pageKeys})
		return page.GetSecrets(), page.GetHasMore(), err
	})
}

func secretInfoOf(s *pb.SecretInfo) SecretInfo {
	if s == nil {
		return SecretInfo{}
	}
	return SecretInfo{s.Name, int(s.ValueBytes), fmt.Sprintf("%#x", s.SetBy), fmt.Sprintf("%#x", s.Owner),
		moment(s.SetUnixMs)}
}
