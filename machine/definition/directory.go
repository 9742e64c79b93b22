package definition

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/host/files"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/source/file"
)

// pollInterval is how often a directory is read. Polling also sees what notifications miss: replaced
// symbolic links, a directory that is created later, and network file systems.
const pollInterval = 500 * time.Millisecond

// maxFiles limits the registration files of a directory.
const maxFiles = 256

// ReadFile parses the registration file at a path.
func ReadFile(path string, o Options) ([]Service, error) {
	return load(path).parse(path, o)
}

// content is a file as it was read once.
type content struct {
	data string
	// public is true if every user may change the file.
	public bool
	// problem says why the file could not be read.
	problem string
}

func load(path string) content {
	data, err := files.Read(path, MaxBytes)
	if err != nil {
		return content{problem: err.Error()}
	}
	return content{data: string(data), public: isPublic(path) || isPublic(filepath.Dir(path))}
}

func isPublic(path string) bool {
	info, err := os.Stat(path)
	return err != nil || info.Mode().Perm()&0o002 != 0
}

func (c content) parse(path string, o Options) ([]Service, error) {
	if c.problem != "" {
		return nil, errors.New(c.problem)
	}
	o.Read = file.Beside(path)
	services, err := Parse([]byte(c.data), o)
	for _, s := range services {
		if c.public && slices.ContainsFunc(s.Checks, func(c Check) bool { return len(c.Command) > 0 }) {
			return nil, errors.New("the file has a command check, but every user may write to it or to its directory; run chmod o-w on both")
		}
	}
	return services, err
}

// Directory follows a directory of registration files. A file that is invalid or unreadable keeps its last
// good services, and so do all files while the directory is unreadable.
type Directory struct {
	Path string

	seen     map[string]content   // by file name, at the last scan; nil before the first
	good     map[string][]Service // by file name
	problems map[string]error     // by file name
}

// Scan reads the directory, and returns its services and everything that is wrong. After the first scan, a change
// takes effect only when two scans in a row see the same, so that a file is not used while an editor rewrites it.
func (d *Directory) Scan() (services []Service, problems []error) {
	now, problems, err := d.loadAll()
	if err != nil {
		problems = append(problems, err)
	} else {
		d.apply(now)
	}
	for _, name := range slices.Sorted(maps.Keys(d.problems)) {
		problems = append(problems, fmt.Errorf("%s: %w", filepath.Join(d.Path, name), d.problems[name]))
	}
	defined := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(d.good)) {
		for _, s := range d.good[name] {
			switch path := filepath.Join(d.Path, name); {
			case defined[s.Key()] != "":
				problems = append(problems, fmt.Errorf("%s: %s is ignored, because %s defines it too", path, s.Key(), defined[s.Key()]))
			case len(services) == MaxServices:
				problems = append(problems, fmt.Errorf("%s: %s is ignored, because a directory can have at most %d services", path, s.Key(), MaxServices))
			default:
				defined[s.Key()] = name
				services = append(services, s)
			}
		}
	}
	return services, problems
}

func (d *Directory) loadAll() (all map[string]content, ignored []error, err error) {
	entries, err := os.ReadDir(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, fmt.Errorf("the directory %s does not exist; create it, and put a registration file into it", d.Path)
	}
	if err != nil {
		return nil, nil, err
	}
	all = map[string]content{}
	for _, entry := range entries {
		name := entry.Name()
		path := filepath.Join(d.Path, name)
		switch extension := strings.ToLower(filepath.Ext(name)); {
		case strings.HasPrefix(name, ".") || entry.IsDir():
		case len(all) == maxFiles:
			return nil, nil, fmt.Errorf("%s: expected at most %d files", d.Path, maxFiles)
		case extension == ".yaml" || extension == ".yml" || extension == ".json":
			all[name] = load(path)
		case extension == ".hcl":
			ignored = append(ignored, fmt.Errorf("%s is ignored; if it is Consul's, %s", path, convertConsul))
		case extension == ".txt" && strings.Contains(strings.ToLower(name), ".y"): // Notepad appends it
			ignored = append(ignored, fmt.Errorf("%s is ignored, because its name does not end in .yaml, .yml or .json", path))
		}
	}
	return all, ignored, nil
}

func (d *Directory) apply(now map[string]content) {
	if d.seen == nil {
		d.seen, d.good, d.problems = now, map[string][]Service{}, map[string]error{}
	}
	isGone := func(name string) bool {
		_, exists := now[name]
		_, existed := d.seen[name]
		return !exists && !existed
	}
	maps.DeleteFunc(d.good, func(name string, _ []Service) bool { return isGone(name) })
	maps.DeleteFunc(d.problems, func(name string, _ error) bool { return isGone(name) })
	for name, c := range now {
		if before, existed := d.seen[name]; !existed || c != before {
			continue
		}
		// An unchanged file is parsed again, because a caFile that it names may have changed.
		services, err := c.parse(filepath.Join(d.Path, name), Options{})
		if err != nil {
			d.problems[name] = err
			continue
		}
		d.good[name] = services
		delete(d.problems, name)
	}
	d.seen = now
}

// Watch scans the directory until ctx ends. It calls changed with the first result and with every change, and logs
// each problem once.
func (d *Directory) Watch(ctx context.Context, log *slog.Logger, changed func([]Service)) {
	var last []Service
	var logged []string
	for first := true; ; first = false {
		services, problems := d.Scan()
		var texts []string
		for _, problem := range problems {
			texts = append(texts, problem.Error())
			if !slices.Contains(logged, problem.Error()) {
				log.Error("a registration file cannot be used; its last good services, if any, stay registered", "error", problem)
			}
		}
		if first || !reflect.DeepEqual(services, last) {
			log.Info("read the registration files", "directory", d.Path, "services", len(services))
			changed(services)
		}
		last, logged = services, texts
		if !wait.For(ctx, pollInterval) {
			return
		}
	}
}
