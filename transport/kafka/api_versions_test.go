package kafka

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAPIVersionsThatIsTooNewGetsTheOldestLayout(t *testing.T) {
	c := start(t).dial()
	c.send(99, kmsg.NewPtrApiVersionsRequest())
	response := c.receive(&kmsg.ApiVersionsRequest{Version: 0}).(*kmsg.ApiVersionsResponse)
	wantCode(t, "version 99", response.ErrorCode, kerr.UnsupportedVersion)
	if len(response.ApiKeys) != 1 {
		t.Fatalf("got the ranges %+v, want only that of ApiVersions", response.ApiKeys)
	}
	response = ask[*kmsg.ApiVersionsResponse](c, response.ApiKeys[0].MaxVersion, kmsg.NewPtrApiVersionsRequest())
	wantCode(t, "the second attempt", response.ErrorCode, nil)
	if got, want := len(response.ApiKeys), len(apiTable()); got != want {
		t.Errorf("got %d APIs, want %d", got, want)
	}
}

func TestOnlyImplementedVersionsAreAdvertised(t *testing.T) {
	later := map[kmsg.Key]bool{
		kmsg.ConsumerGroupHeartbeat: true, kmsg.ShareGroupHeartbeat: true, kmsg.ShareFetch: true,
	}
	for _, a := range apiTable() {
		if later[a.key] {
			t.Errorf("%s is advertised", a.key.Name())
		}
		if known := kmsg.RequestForKey(int16(a.key)).MaxVersion(); a.versionMax > known {
			t.Errorf("%s is offered up to version %d, but kmsg knows only %d", a.key.Name(), a.versionMax, known)
		}
	}
}

func TestFranzGoConnects(t *testing.T) {
	f := start(t)
	response, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(f.ctx, f.client())
	f.must(err)
	if len(response.Brokers) != 1 {
		t.Fatalf("got the brokers %+v, want one", response.Brokers)
	}
	host, port := splitAddr(f.addr)
	if b := response.Brokers[0]; b.Host != host || b.Port != port {
		t.Errorf("got %s:%d, want %s", b.Host, b.Port, f.addr)
	}
	f.addUser("ann", "", "", "")
	ask[*kmsg.MetadataResponse](f.dialAs("ann"), 13, kmsg.NewPtrMetadataRequest())
}
