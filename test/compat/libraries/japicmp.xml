<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dlm</groupId>
  <artifactId>dlm-japicmp</artifactId>
  <version>1</version>
  <description>Gives the script "java" the class path of japicmp</description>

  <dependencies>
    <dependency>
      <groupId>com.github.siom79.japicmp</groupId>
      <artifactId>japicmp</artifactId>
      <version>1.1.0</version>
    </dependency>
  </dependencies>
</project>
