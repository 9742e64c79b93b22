package clusterdns

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"
)

// zoneAnnotation names the zone whose rule federator has written into an object. No other rule is changed or removed.
const zoneAnnotation = "federator.dev/forwarded-zone"

// Kind is a way to configure a cluster's DNS.
type Kind struct {
	// Name is the DNS server or the distribution.
	Name string
	// Resource, ObjectKind, Namespace and Object identify the object, and Field is the path of the configuration in it.
	Resource          schema.GroupVersionResource
	ObjectKind        string
	Namespace, Object string
	Field             []string
	// structured is true if the field is not a string. Its text is then YAML.
	structured bool
	format     format
}

// format edits the text of a field.
type format interface {
	// servers returns the addresses to which the zone is forwarded, and whether the text has a rule for it.
	servers(text, zone string) (addresses []string, found bool, err error)
	// set adds or replaces the rule for a zone.
	set(text string, rule Stub) (string, error)
	remove(text, zone string) (string, error)
}

// String names the object.
func (k *Kind) String() string {
	return k.ObjectKind + " " + strings.TrimPrefix(k.Namespace+"/"+k.Object, "/")
}

func (k *Kind) client(c dynamic.Interface) dynamic.ResourceInterface {
	return c.Resource(k.Resource).Namespace(k.Namespace)
}

// AddOn is the configuration of a cluster's DNS.
type AddOn struct {
	*Kind
	// Text is the content of the field.
	Text string
	// Zone is the zone whose rule federator has written, or "".
	Zone string
	// Exists is false if the object has yet to be created.
	Exists bool
	// Managed is true if RKE2 or Rancher applies the object from a source of its own.
	Managed bool
}

// Read returns the configuration of a kind.
func Read(ctx context.Context, c dynamic.Interface, k *Kind) (*AddOn, error) {
	object, err := k.client(c).Get(ctx, k.Object, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return &AddOn{Kind: k}, nil
	}
	if err != nil {
		return nil, err
	}
	text, err := k.textOf(object)
	annotations := object.GetAnnotations()
	return &AddOn{
		Kind:    k,
		Text:    text,
		Zone:    annotations[zoneAnnotation],
		Exists:  true,
		Managed: annotations["objectset.rio.cattle.io/owner-gvk"] != "",
	}, err
}

func (k *Kind) textOf(object *unstructured.Unstructured) (string, error) {
	value, _, err := unstructured.NestedFieldNoCopy(object.Object, k.Field...)
	if text, isText := value.(string); isText || value == nil {
		return text, err
	}
	text, err := yaml.Marshal(value)
	return string(text), err
}

func (k *Kind) setText(object *unstructured.Unstructured, text string) error {
	if text == "" {
		unstructured.RemoveNestedField(object.Object, k.Field...)
		return nil
	}
	var value any = text
	if k.structured {
		if err := yaml.Unmarshal([]byte(text), &value); err != nil {
			return err
		}
	}
	return unstructured.SetNestedField(object.Object, value, k.Field...)
}

// Servers returns the addresses to which a zone is forwarded, and whether there is a rule for it.
func (a *AddOn) Servers(zone string) (addresses []string, found bool, err error) {
	addresses, found, err = a.format.servers(a.Text, zone)
	return addresses, found, a.describe(err)
}

func (a *AddOn) describe(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s, %s: %w", a.Kind, strings.Join(a.Field, "."), err)
}

// Edit is a planned change of an [AddOn].
type Edit struct {
	*AddOn
	// After is the next content of the field, and zone the next value of [AddOn.Zone].
	After string
	zone  string
}

// Add plans to forward a zone. It replaces federator's own rule, and keeps an equal rule of somebody else.
func (a *AddOn) Add(rule Stub) (*Edit, error) {
	if err := corefileAccepts(rule); err != nil {
		return nil, err
	}
	servers, found, err := a.Servers(rule.Zone)
	switch {
	case err != nil:
		return nil, err
	case found && SameServers(servers, rule.To):
		return &Edit{AddOn: a, After: a.Text, zone: a.Zone}, nil
	case found && a.Zone != rule.Zone:
		return nil, a.describe(fmt.Errorf("%w: a rule that federator did not write forwards %s to [%s]; remove that rule if it is outdated",
			ErrTaken, rule.Zone, strings.Join(servers, " ")))
	}
	without, err := a.Remove()
	if err != nil {
		return nil, err
	}
	after, err := a.format.set(without.After, rule)
	return &Edit{AddOn: a, After: after, zone: rule.Zone}, a.describe(err)
}

// corefileAccepts validates a rule, which ends up in the configuration file of a DNS server in any case.
func corefileAccepts(rule Stub) error {
	_, err := AddToCorefile("", rule)
	return err
}

// Remove plans to remove federator's rule.
func (a *AddOn) Remove() (*Edit, error) {
	unchanged := &Edit{AddOn: a, After: a.Text}
	if a.Zone == "" {
		return unchanged, nil
	}
	if _, found, err := a.Servers(a.Zone); err != nil || !found {
		return unchanged, err
	}
	after, err := a.format.remove(a.Text, a.Zone)
	return &Edit{AddOn: a, After: after}, a.describe(err)
}

// SameServers reports whether a rule's servers, which may have the port 53, are some of the given addresses and no others.
func SameServers(servers []string, addresses []netip.Addr) bool {
	known := map[string]bool{}
	for _, a := range addresses {
		known[a.String()] = true
		known[netip.AddrPortFrom(a, 53).String()] = true
	}
	for _, s := range servers {
		if !known[s] {
			return false
		}
	}
	return len(servers) > 0
}

// ErrChanged means that the field was changed after the edit was planned.
var ErrChanged = errors.New("changed meanwhile by another client; nothing was changed by this command, so run it again")

// Apply makes the change. It reads the object again, because an operator may have updated its status.
func (e *Edit) Apply(ctx context.Context, c dynamic.Interface, fieldManager string) error {
	object := &unstructured.Unstructured{}
	object.SetGroupVersionKind(e.Resource.GroupVersion().WithKind(e.ObjectKind))
	object.SetName(e.Object)
	var err error
	if e.Exists {
		if object, err = e.client(c).Get(ctx, e.Object, metav1.GetOptions{}); err != nil {
			return err
		}
	}
	if text, err := e.textOf(object); err != nil || text != e.Text {
		return fmt.Errorf("%s was %w", e.Kind, ErrChanged)
	}
	if err := e.setText(object, e.After); err != nil {
		return err
	}
	unstructured.RemoveNestedField(object.Object, "metadata", "annotations", zoneAnnotation)
	if e.zone != "" {
		if err := unstructured.SetNestedField(object.Object, e.zone, "metadata", "annotations", zoneAnnotation); err != nil {
			return err
		}
	}
	if e.Exists {
		_, err = e.client(c).Update(ctx, object, metav1.UpdateOptions{FieldManager: fieldManager})
	} else {
		_, err = e.client(c).Create(ctx, object, metav1.CreateOptions{FieldManager: fieldManager})
	}
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("%s was %w", e.Kind, ErrChanged)
	}
	return err
}

// sameZone compares a zone as a user has written it with one in lower case and without a final dot.
func sameZone(written, zone string) bool {
	return strings.EqualFold(strings.TrimSuffix(written, "."), zone)
}
