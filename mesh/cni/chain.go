package cni

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/federator/federator/internal/host/files"
)

// chain is the node's chain of CNI plugins, which belongs to its network plugin.
type chain struct {
	configDir, binaryDir string
	// program is the file that becomes the plugin. installed says that this process has copied it.
	program   string
	installed bool
}

// join adds the plugin to the configuration that the container runtime uses. If it is not certain that the runtime
// can then run the plugin, it changes nothing and says why, because no pod of the node could start otherwise.
func (c *chain) join() error {
	path, err := c.activeConfig()
	if err != nil {
		return err
	}
	return editPlugins(path, func(version string, plugins []json.RawMessage) ([]json.RawMessage, error) {
		if !slices.Contains(versions, version) {
			return nil, fmt.Errorf("its cniVersion is %.20q, and the plugin supports %v", version, versions)
		}
		if len(plugins) == 0 || isOurs(plugins[0]) {
			return nil, errors.New("it has no network plugin")
		}
		if info, err := os.Stat(filepath.Join(c.binaryDir, typeOf(plugins[0]))); err != nil || info.IsDir() {
			return nil, fmt.Errorf("its plugin %.80q is not in the directory of binaries; correct --cni-binary-dir, or the chart's "+
				"sidecars.cniBinaryDir", typeOf(plugins[0]))
		}
		if err := c.installProgram(); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(plugins, isOurs) {
			return plugins, nil
		}
		return append(plugins, json.RawMessage(`{"type": "`+PluginName+`"}`)), nil
	})
}

// leave removes the plugin from every configuration. Its file stays, because a runtime may call the plugins that
// created a pod's network again when it deletes the pod.
func (c *chain) leave() error {
	paths, err := filepath.Glob(filepath.Join(c.configDir, "*.conflist"))
	errs := []error{err}
	for _, path := range paths {
		errs = append(errs, editPlugins(path, func(_ string, plugins []json.RawMessage) ([]json.RawMessage, error) {
			return slices.DeleteFunc(plugins, isOurs), nil
		}))
	}
	return errors.Join(errs...)
}

// activeConfig returns the first configuration by name, as containerd and CRI-O choose it.
func (c *chain) activeConfig() (string, error) {
	files, err := os.ReadDir(c.configDir)
	if err != nil {
		return "", err
	}
	for _, file := range files {
		switch filepath.Ext(file.Name()) {
		case ".conflist":
			return filepath.Join(c.configDir, file.Name()), nil
		case ".conf", ".json":
			return "", fmt.Errorf("the CNI configuration %s is not a list of plugins", file.Name())
		}
	}
	return "", errors.New("the node has no CNI configuration yet; if it runs pods, correct --cni-config-dir, or the chart's " +
		"sidecars.cniConfigDir")
}

func (c *chain) installProgram() error {
	path := filepath.Join(c.binaryDir, PluginName)
	if _, err := os.Stat(path); err == nil && c.installed {
		return nil
	}
	program, err := os.Open(c.program)
	if err != nil {
		return err
	}
	defer program.Close()
	err = files.ReplaceFrom(path, program, 0o755)
	c.installed = err == nil
	return err
}

// editPlugins rewrites a configuration if edit adds or removes a plugin. All other fields keep their values.
func editPlugins(path string, edit func(version string, plugins []json.RawMessage) ([]json.RawMessage, error)) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("CNI configuration %s: %w", filepath.Base(path), err)
		}
	}()
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() || info.Size() > maxConfigBytes {
		return fmt.Errorf("expected a regular file of at most %d bytes", maxConfigBytes)
	}
	before, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var fields map[string]json.RawMessage
	var known struct {
		Version string            `json:"cniVersion"`
		Plugins []json.RawMessage `json:"plugins"`
	}
	if err := errors.Join(json.Unmarshal(before, &fields), json.Unmarshal(before, &known)); err != nil {
		return err
	}
	plugins, err := edit(known.Version, known.Plugins)
	if err != nil || len(plugins) == len(known.Plugins) {
		return err
	}
	if fields["plugins"], err = json.Marshal(plugins); err != nil {
		return err
	}
	after, err := json.MarshalIndent(fields, "", "  ")
	if err != nil {
		return err
	}
	if now, err := os.ReadFile(path); err != nil || !bytes.Equal(now, before) {
		return errors.New("the network plugin has just changed it")
	}
	return files.Replace(path, append(after, '\n'), info.Mode().Perm())
}

func typeOf(plugin json.RawMessage) string {
	var p struct {
		Type string `json:"type"`
	}
	_ = json.Unmarshal(plugin, &p) // a malformed entry has no type
	return p.Type
}

func isOurs(plugin json.RawMessage) bool { return typeOf(plugin) == PluginName }
