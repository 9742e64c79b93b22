// Package requests builds what tests send to the Objects service and to "federator apply".
package requests

import (
	"context"
	"fmt"
	"strings"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
)

// Document returns a YAML document of one of federator's own kinds. name is NAME or NAMESPACE/NAME.
func Document(kind, name, spec string) string {
	if namespace, rest, ok := strings.Cut(name, "/"); ok {
		name = rest + ", namespace: " + namespace
	}
	return fmt.Sprintf("---\napiVersion: %s\nkind: %s\nmetadata: {name: %s}\nspec: %s\n", kinds.APIVersion, kind, name, spec)
}

// PolicyDocument is [Document] for a ResolutionPolicy.
func PolicyDocument(name, spec string) string {
	return Document(kinds.KindResolutionPolicy, name, spec)
}

// Object returns a request for one object. spec is JSON, and is empty for a deletion.
func Object(kind, name, spec string) *kindspb.ChangeRequest {
	return &kindspb.ChangeRequest{Objects: []*kindspb.Object{{Kind: kind, Name: name, Spec: []byte(spec)}}}
}

// Policy is [Object] for a ResolutionPolicy.
func Policy(name, spec string) *kindspb.ChangeRequest {
	return Object(kinds.KindResolutionPolicy, name, spec)
}

// Services returns the request that applies a services file. It panics if the file is not valid.
func Services(document string) *kindspb.ChangeRequest {
	loader := kinds.Loader{Kinds: kinds.Registry{kinds.StaticServiceKind()}}
	loader.Load("services", []byte(document), nil)
	if len(loader.Errors) > 0 {
		panic(fmt.Sprint(loader.Errors))
	}
	request := &kindspb.ChangeRequest{}
	for _, o := range loader.Objects {
		request.Objects = append(request.Objects, &kindspb.Object{Kind: o.Kind.Name, Name: o.Name, Spec: o.Spec})
	}
	return request
}

// ListPolicies returns all resolution policies of operators.
func ListPolicies(ctx context.Context, agent kindspb.ObjectsClient) (policies []*kindspb.Object, err error) {
	request := &kindspb.ListRequest{Kind: kinds.KindResolutionPolicy}
	for {
		page, err := agent.List(ctx, request)
		if err != nil {
			return nil, err
		}
		policies = append(policies, page.GetObjects()...)
		request.After = page.GetNextPage()
		if request.After == "" {
			return policies, nil
		}
	}
}

// GetPolicy returns the spec of a resolution policy, or an error with the code NotFound.
func GetPolicy(ctx context.Context, agent kindspb.ObjectsClient, name string, consistent bool) ([]byte, error) {
	found, err := agent.List(ctx, &kindspb.ListRequest{Kind: kinds.KindResolutionPolicy, Name: name, Consistent: consistent})
	if err != nil {
		return nil, err
	}
	return found.GetObjects()[0].GetSpec(), nil
}
