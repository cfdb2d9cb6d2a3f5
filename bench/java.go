package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"dlm/bench/side"
)

// javaBuild is where Maven leaves the load generator, and the list of its jars.
const javaBuild = "sdk/bench/java/target"

// measureJava compares the Java libraries, and saves the results beside those of the other parts.
func (c campaign) measureJava(ctx context.Context) error {
	jars, err := os.ReadFile(filepath.Join(javaBuild, "classpath"))
	if err != nil {
		return fmt.Errorf("%w: run make bench-java", err)
	}
	classpath := filepath.Join(javaBuild, "classes") + ":" + string(jars)
	redis, zk := redisPooled(redisService()), zookeeper()
	stamp, err := c.prepare([]side.Peer{redis, zk})
	if err != nil {
		return err
	}
	banner, err := side.Output("java", "--version")
	if err != nil {
		return err
	}
	jdk, _, _ := strings.Cut(banner, "\n")
	redisson := side.About{Name: "redisson", Title: "Redisson", Version: "Redisson " + jarVersion(classpath, "redisson")}
	curator := side.About{Name: "curator", Title: "Curator", Version: "Curator " + jarVersion(classpath, "curator-recipes")}
	plan := side.JavaPlan{
		Libraries: []side.JavaLibrary{
			{About: side.About{Name: "dlm", Title: "dlm"}, Service: side.DLM(c.bin)},
			{About: redisson, Service: redis.Service},
			{About: curator, Service: zk.Service},
		},
		Classpath: classpath, Dir: c.dir,
		Rounds: c.size.rounds, Warming: c.size.jvmWarming, Duration: c.size.cell, Warmup: c.size.warmup,
		Log: func(format string, args ...any) { fmt.Printf(format+"\n", args...) },
	}
	_, err = side.Java.Measure(c.dir, c.out, stamp, func(file string) error {
		results, err := plan.Measure(ctx)
		if err != nil {
			return err
		}
		results.Services = append(results.Services, side.About{Name: "java", Version: jdk})
		return side.Save(file, results)
	})
	if err != nil {
		return err
	}
	section, err := side.JavaSection(c.out)
	if err != nil {
		return err
	}
	fmt.Print("\n", section)
	if !c.publishes() {
		return nil
	}
	return c.write()
}

// jarVersion reads an artifact's version from the name of its jar.
func jarVersion(classpath, artifact string) string {
	for _, jar := range filepath.SplitList(classpath) {
		if version, ok := strings.CutPrefix(filepath.Base(jar), artifact+"-"); ok {
			return strings.TrimSuffix(version, ".jar")
		}
	}
	return "of an unknown version"
}
