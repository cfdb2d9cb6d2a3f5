<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>dlm</groupId>
    <artifactId>dlm-parent</artifactId>
    <version>0.11.0</version>
  </parent>
  <artifactId>dlm-testing</artifactId>
  <name>dlm testing</name>
  <description>An in-memory dlm cluster for the tests of applications</description>

  <dependencies>
    <dependency>
      <groupId>dlm</groupId>
      <artifactId>dlm-client</artifactId>
      <version>${project.version}</version>
    </dependency>
    <!-- Only to compile: the jar refers to the client's relocated copy. -->
    <dependency>
      <groupId>dlm</groupId>
      <artifactId>dlm-messages</artifactId>
      <version>${project.version}</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>com.google.code.gson</groupId>
      <artifactId>gson</artifactId>
      <version>${gson.version}</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <!-- The tests share the client's timeout. -->
    <testResources>
      <testResource>
        <directory>../dlm-client/src/test/resources</directory>
      </testResource>
    </testResources>
    <plugins>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <configuration>
          <!-- Otherwise a second build would relocate the first one's result again. -->
          <forceCreation>true</forceCreation>
        </configuration>
      </plugin>
      <plugin>
        <artifactId>maven-source-plugin</artifactId>
        <executions>
          <execution>
            <goals>
              <goal>jar-no-fork</goal>
            </goals>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.moditect</groupId>
        <artifactId>moditect-maven-plugin</artifactId>
      </plugin>
      <plugin>
        <artifactId>maven-shade-plugin</artifactId>
        <executions>
          <execution>
            <goals>
              <goal>shade</goal>
            </goals>
            <configuration>
              <relocations>
                <relocation>
                  <pattern>com.google.protobuf</pattern>
                  <shadedPattern>dlm.client.internal.protobuf</shadedPattern>
                </relocation>
                <relocation>
                  <pattern>dlm.v1</pattern>
                  <shadedPattern>dlm.client.internal.v1</shadedPattern>
                </relocation>
              </relocations>
              <artifactSet>
                <includes>
                  <include>dlm:dlm-testing</include>
                </includes>
              </artifactSet>
              <createDependencyReducedPom>false</createDependencyReducedPom>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
