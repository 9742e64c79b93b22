<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>dev.federator</groupId>
  <artifactId>java-spiffe-caller</artifactId>
  <version>0</version>
  <dependencies>
    <dependency><groupId>io.spiffe</groupId><artifactId>java-spiffe-provider</artifactId><version>0.8.11</version></dependency>
    <dependency><groupId>io.spiffe</groupId><artifactId>grpc-netty-linux</artifactId><version>0.8.11</version></dependency>
  </dependencies>
</project>
