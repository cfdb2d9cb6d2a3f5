<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dlm</groupId>
    <artifactId>dlm-parent</artifactId>
    <version>0.13.0</version>
  </parent>
  <artifactId>dlm-messages</artifactId>
  <name>dlm messages</name>
  <description>The classes generated from dlm.proto, so that they are compiled once. dlm-client contains a relocated copy.</description>

  <properties>
    <maven.deploy.skip>true</maven.deploy.skip>
    <maven.javadoc.skip>true</maven.javadoc.skip>
  </properties>

  <dependencies>
    <!-- The lite runtime is smaller, but cannot run without sun.misc.Unsafe. -->
    <dependency>
      <groupId>com.google.protobuf</groupId>
      <artifactId>protobuf-java</artifactId>
      <version>${protobuf.version}</version>
    </dependency>
  </dependencies>

  <build>
    <plugins>
      <plugin>
        <groupId>io.github.ascopes</groupId>
        <artifactId>protobuf-maven-plugin</artifactId>
        <version>5.1.14</version>
        <configuration>
          <protoc>${protobuf.version}</protoc>
          <embedSourcesInClassOutputs>false</embedSourcesInClassOutputs>
          <ignoreProjectDependencies>true</ignoreProjectDependencies>
          <sourceDirectories>
            <sourceDirectory>${project.basedir}/../../../api</sourceDirectory>
          </sourceDirectories>
          <includes>
            <include>dlm/v1/dlm.proto</include>
          </includes>
        </configuration>
        <executions>
          <execution>
            <!-- Names the plugin's cache, which does not notice a change of the options. -->
            <id>full-runtime</id>
            <goals>
              <goal>generate</goal>
            </goals>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <executions>
          <execution>
            <id>default-compile</id>
            <!-- Generated code is not linted. -->
            <configuration combine.self="override"/>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
