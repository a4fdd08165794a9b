package kafka

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// apiVersions lists the APIs and their versions.
func apiVersions(c *call, request *kmsg.ApiVersionsRequest) (*kmsg.ApiVersionsResponse, error) {
	if c.conn.session == nil {
		c.conn.software = shorten(request.ClientSoftwareName)
		c.conn.softwareVersion = shorten(request.ClientSoftwareVersion)
	}
	response := kmsg.NewPtrApiVersionsResponse()
	for _, a := range c.server.apis {
		response.ApiKeys = append(response.ApiKeys, a.versions())
	}
	slices.SortFunc(response.ApiKeys, func(a, b kmsg.ApiVersionsResponseApiKey) int {
		return cmp.Compare(a.ApiKey, b.ApiKey)
	})
	c.listFeatures(response)
	return response, nil
}

// unsupportedAPIVersions answers an ApiVersions request whose version is too new. The answer has
// the layout of version 0, which every client can read, and tells it which versions to try.
func unsupportedAPIVersions(a *api) *kmsg.ApiVersionsResponse {
	response := kmsg.NewPtrApiVersionsResponse()
	response.ErrorCode = kerr.UnsupportedVersion.Code
	response.ApiKeys = append(response.ApiKeys, a.versions())
	return response
}

func (a *api) versions() kmsg.ApiVersionsResponseApiKey {
	return kmsg.ApiVersionsResponseApiKey{ApiKey: int16(a.key), MinVersion: a.versionMin, MaxVersion: a.versionMax}
}
