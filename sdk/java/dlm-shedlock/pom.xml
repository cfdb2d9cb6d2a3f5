<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dlm</groupId>
    <artifactId>dlm-parent</artifactId>
    <version>0.13.0</version>
  </parent>
  <artifactId>dlm-shedlock</artifactId>
  <name>dlm for ShedLock</name>
  <description>A ShedLock provider on dlm</description>

  <dependencies>
    <dependency>
      <groupId>dlm</groupId>
      <artifactId>dlm-client</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>net.javacrumbs.shedlock</groupId>
      <artifactId>shedlock-core</artifactId>
      <version>7.12.0</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>dlm</groupId>
      <artifactId>dlm-testing</artifactId>
      <version>${project.version}</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <!-- The tests share the client's timeout and its class that starts a server. -->
    <testResources>
      <testResource>
        <directory>../dlm-client/src/test/resources</directory>
      </testResource>
    </testResources>
    <plugins>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <executions>
          <execution>
            <id>default-testCompile</id>
            <configuration>
              <compileSourceRoots>
                <root>${project.basedir}/src/test/java</root>
                <root>${project.basedir}/../dlm-client/src/test/java</root>
              </compileSourceRoots>
              <testIncludes>
                <include>dlm/shedlock/*.java</include>
                <include>dlm/client/Server.java</include>
              </testIncludes>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <archive>
            <manifestEntries>
              <Automatic-Module-Name>dlm.shedlock</Automatic-Module-Name>
            </manifestEntries>
          </archive>
        </configuration>
      </plugin>
    </plugins>
  </build>
</project>
